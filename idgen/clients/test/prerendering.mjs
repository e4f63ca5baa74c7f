// Draws IDs as in Next.js with Cache Components, and prints how many calls Next.js wouldn't have noticed:
// prerendering.mjs SERVER KEY NAMESPACE
//
// Next.js runs a route while it builds, and stores the result for all visitors, unless the route calls a function such as
// `randomUUID`, which Next.js has replaced. It marks its own `fetch` with `__nextPatched`.
import crypto from 'node:crypto';
import { createRequire, syncBuiltinESMExports } from 'node:module';

let noticed = 0;
const { randomUUID } = crypto;
crypto.randomUUID = () => {
  noticed += 1;
  return randomUUID();
};
syncBuiltinESMExports();
fetch.__nextPatched = true;

const [server, key, namespace] = process.argv.slice(2);
const forms = [await import('../javascript/stint-ids.mjs'), createRequire(import.meta.url)('../javascript/stint-ids.cjs')];
let unnoticed = 0;
for (const { Ids, Client } of forms) {
  const ids = new Ids(server, key, namespace);
  const client = new Client(server, key);
  // The first call of each waits for the server, and the later ones find reserved IDs.
  for (const call of [() => ids.next(), () => ids.text('ord'), () => client.next(namespace)].flatMap((it) => [it, it])) {
    const before = noticed;
    const result = call();
    if (noticed === before) unnoticed += 1;
    await result;
  }
  ids.close();
  client.close();
}
console.log(unnoticed);
