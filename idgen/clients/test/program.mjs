// The test program of the JavaScript client. See program.py.
import { randomUUID } from 'node:crypto';
import { getEventListeners } from 'node:events';
import { readdirSync } from 'node:fs';
import { createInterface } from 'node:readline/promises';
import { setImmediate } from 'node:timers/promises';
import { inspect } from 'node:util';
import { Client, Ids, Refused, Unavailable } from '../javascript/stint-ids.mjs';

let ids;
let client;
let withNumbers; // the same client without `bigint`, as it is by default
let lastError;
let caFile;
let onDemand;
const started = [];
const held = [];
const commands = {
  open(servers, encodedKey, name, ...seconds) {
    const [key, namespace] = [encodedKey, name].map((text) => (text === '-' ? undefined : decodeURIComponent(text)));
    const [reserve, timeout, patience] = seconds.map((time) => time * 1_000);
    const options = { reserve, timeout, patience, bigint: true, caFile, onDemand };
    const urls = servers.split(',').map(decodeURIComponent);
    onDemand = undefined;
    caFile = undefined;
    ids = new Ids(urls, key, namespace, options);
    client = new Client(urls, key, options);
    withNumbers = new Ids(urls, key, namespace, { ...options, bigint: false });
    return 'ok';
  },
  create(kind, json) {
    const options = JSON.parse(decodeURIComponent(json));
    if (kind === 'Ids') new Ids('http://127.0.0.1:1', 'key', 'orders', options);
    else new Client('http://127.0.0.1:1', 'key', options);
    return 'ok';
  },
  demand() {
    onDemand = true;
    return 'ok';
  },
  trust(file) {
    caFile = decodeURIComponent(file);
    return 'ok';
  },
  start(namespaces) {
    for (const namespace of namespaces.split(',')) started.push(client.next(namespace).catch(() => 'failed'));
    return 'ok';
  },
  async abandon(namespace, count) {
    const signal = AbortSignal.timeout(50);
    const calls = Array.from({ length: count }, (_, place) =>
      place % 2 ? client.next(namespace, { signal }) : client.text(namespace, 'ord', { signal }),
    );
    if (getEventListeners(signal, 'abort').length > 1) return 'a listener for each call';
    const results = await Promise.allSettled(calls);
    if (getEventListeners(signal, 'abort').length > 0) return 'a listener has stayed';
    return results.every(({ reason }) => reason?.name === 'TimeoutError') ? 'ok' : 'not aborted';
  },
  aborted(form) {
    const signal = AbortSignal.abort(new TypeError('gone'));
    return ids.next(form === 'bare' ? signal : { signal });
  },
  join: async () => (await Promise.all(started.splice(0))).join(' '),
  async burst(count) {
    const calls = Array.from({ length: count }, () => ids.next().catch(() => 'failed'));
    return (await Promise.all(calls)).join(' ');
  },
  async sleeps(count) {
    const original = setTimeout;
    let timers = 0;
    globalThis.setTimeout = (...rest) => {
      timers += 1;
      return original(...rest);
    };
    await commands.burst(count);
    globalThis.setTimeout = original;
    return `${timers}`;
  },
  async repeat(what, count) {
    let last;
    if (what === 'id') for (let i = Number(count); i > 0; i--) last = await withNumbers.next();
    else for (let i = Number(count); i > 0; i--) last = randomUUID();
    return last === undefined ? 'nothing' : 'ok';
  },
  async next(count) {
    const drawn = [];
    const draw = async () => {
      for (let i = 0; i < count / 4; i++) drawn.push(await ids.next());
    };
    await Promise.all([draw(), draw(), draw(), draw()]);
    return drawn.join(' ');
  },
  async each(namespaces) {
    const drawn = [];
    for (const namespace of namespaces.split(',')) drawn.push(await client.next(namespace));
    return drawn.join(' ');
  },
  async runs(count) {
    let last = await ids.next();
    let text = `${last}`;
    for (let i = Number(count); i > 1; i--) {
      const id = await ids.next();
      if (id !== last + 1n) text += `-${last} ${id}`;
      last = id;
    }
    return `${text}-${last}`;
  },
  text: (prefix, namespace) => (namespace ? client.text(namespace, prefix) : ids.text(prefix)),
  status(namespace) {
    const { left, failure = '' } = namespace ? client.status(namespace) : ids.status();
    return `${left} ${failure}`.replace(/\s+/g, ' ');
  },
  async threads(_, threads, count) {
    for (let i = threads * count; i > 0; i--) await ids.next();
    return 'ok';
  },
  pins() {
    const ended = () => true;
    const hasRunOtherWork = new Promise((resolve) => setTimeout(resolve, 0, false));
    return Promise.race([ids.next().then(ended, ended), hasRunOtherWork]);
  },
  tasks: () => `${readdirSync('/proc/self/task').length}`,
  hold() {
    held.push(ids, client);
    return 'ok';
  },
  async collect() {
    await setImmediate(); // A `WeakRef` keeps its object until the current task has ended.
    gc();
    return 'ok';
  },
  async yields() {
    const calls = [() => withNumbers.next(), () => ids.text('ord'), () => client.next('orders')];
    calls.push(() => ids.next(AbortSignal.abort()));
    for (const call of calls) {
      let hasYielded = false;
      setImmediate().then(() => {
        hasYielded = true;
      });
      const hasFailed = await call().then(
        () => false,
        () => true,
      );
      if (hasFailed && !hasYielded) return 'false';
    }
    return 'true';
  },
  why() {
    const logged = [lastError, ids, client];
    return `${inspect(logged, { showHidden: true, depth: 5 })} ${JSON.stringify(logged)}`.replace(/\s+/g, ' ');
  },
  close() {
    ids.close();
    client.close();
    return 'ok';
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...rest] = line.split(' ');
  try {
    console.log(await commands[command](...rest));
  } catch (error) {
    lastError = error;
    if (error instanceof Refused) console.log(`refused ${error.status} ${error.type}`);
    else if (error instanceof TypeError) console.log(`invalid ${error.message}`);
    else console.log(error instanceof Unavailable ? 'unavailable' : 'closed');
  }
}
