// Draws IDs while `fetch` has a cache like that of Next.js, and prints them: cached-fetch.mjs SERVER KEY NAMESPACE
//
// That cache also keeps the answers to POST, outlasts a restart, and ignores the options `cache` and `next`.
import { Ids } from '../javascript/stint-ids.mjs';

const [server, key, namespace] = process.argv.slice(2);
const realFetch = fetch;
const cache = new Map();
globalThis.fetch = async (url, options) => {
  const headers = [...new Headers(options.headers)].filter(([name]) => name !== 'traceparent');
  const request = JSON.stringify([`${url}`, options.method, headers, options.body]);
  if (!cache.has(request)) cache.set(request, await (await realFetch(url, options)).text());
  return new Response(cache.get(request));
};

const drawn = [];
// Each client stands for one start of the service.
for (const onDemand of [false, false, true, true]) {
  const ids = new Ids(server, key, namespace, { reserve: 0, onDemand });
  for (let count = onDemand ? 3 : 250; count > 0; count--) drawn.push(await ids.next());
  ids.close();
}
if (cache.size === 0) throw new Error("the client didn't use `fetch`");
console.log(drawn.join(' '));
