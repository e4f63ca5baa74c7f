// Draws IDs through a cache like that of Next.js, and prints them: cached-fetch.mjs SERVER KEY NAMESPACE
//
// In Cloudflare Workers, `node:http` calls the `fetch` that has this cache. It also keeps the answers to POST, and
// outlasts a restart.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { Ids } from '../javascript/stint-ids.mjs';

const [server, key, namespace] = process.argv.slice(2);
const cache = new Map();
const proxy = createServer(async (request, response) => {
  const { url, method, headers } = request;
  const body = await text(request);
  const name = JSON.stringify([url, method, headers, body]);
  if (!cache.has(name)) cache.set(name, await (await fetch(server + url, { method, headers, body })).text());
  response.end(cache.get(name));
});
await once(proxy.listen(0, '127.0.0.1'), 'listening');

const drawn = [];
// Each client stands for one start of the service.
for (const onDemand of [false, false, true, true]) {
  const ids = new Ids(`http://127.0.0.1:${proxy.address().port}`, key, namespace, { reserve: 0, onDemand });
  for (let count = onDemand ? 3 : 250; count > 0; count--) drawn.push(await ids.next());
  ids.close();
}
proxy.close();
console.log(drawn.join(' '));
