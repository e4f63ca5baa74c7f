// Generated from stint-ids.mjs by idgen/clients/commonjs. Don't edit it.
'use strict';
/**
 * Unique IDs from a namespace of Stint. The client reserves ranges of IDs and counts through them.
 *
 *     const orders = new Ids(['http://node-1:8080', 'http://node-2:8080'], key, 'orders');
 *     await orders.next();       // 4711
 *     await orders.text('ord');  // 'ord_00000000004k8'
 *
 * Install the package `stint-ids`, or copy this file into your project. It needs Node.js 22 or later, and no packages.
 */

const { X509Certificate, randomUUID } = require('node:crypto');
const { readFileSync } = require('node:fs');
const http = require('node:http');
const https = require('node:https');
const { setImmediate } = require('node:timers/promises');
const { createSecureContext } = require('node:tls');

const VERSION = '0.1.26';
const DIGITS = '0123456789abcdefghjkmnpqrstvwxyz'; // Crockford's Base32: no i, l, o and u
// One address may lead to several nodes, of which only some refuse. So a refusal is final after this many answers.
const REFUSALS = 16;
// A smaller request may succeed after these refusals. A paused namespace still issues what a node has reserved.
const TOO_FEW_LEFT = ['ids-exhausted', 'namespace-paused', 'period-full', 'quota-reached'];
// The most IDs in one request. This limits the gap that a process leaves, and is the most for Snowflake IDs.
const MAX_COUNT = 100_000;
// A busy client holds more: up to a tenth of what it has issued in about ten minutes. These times are milliseconds.
const LONG_AVERAGE = 600_000;
const EARNED = 60_000;
const SHORT_AVERAGE = 10_000;
const MAX_ANSWER_BYTES = 8 << 20; // enough for that many IDs, even if each has its own range
// The most requests of a client at once. With hundreds, a busy machine reads answers too late, and loses their numbers.
const SLOTS = 16;
// Of these, for namespaces that have received ranges. A node may have their IDs while all other requests hang.
const RESERVED_SLOTS = 4;
const MAX_IDLE = 4_000; // milliseconds for which a connection is reused; some proxies close theirs after 5 s
const LONGEST_TIMER = 2 ** 31 - 1; // milliseconds; a longer one would fire at once
const LONGEST_RESERVE = 365 * 86_400_000; // milliseconds; an endless one couldn't be multiplied by a rate of 0
const TIMES = ['reserve', 'timeout', 'patience'];
const SWITCHES = ['bigint', 'onDemand'];
const OPTIONS = [...TIMES, ...SWITCHES, 'caFile'];
const MAX_TOKENS = 32; // With 120 characters each, they fit into a header of 4 KiB.
const MAX_RECENT = 64; // sets of tokens that a process keeps, even if no client uses them
const TOKEN = /^[ \t]*([A-Za-z0-9_-]{1,120})[ \t]*$/;
const SERVER = /^https?:\/\/(?!\/|.*:\/\/)[^\s,@?#]+$/i; // one address, without a password or a query
const CLUSTER = Symbol('cluster'); // the option with which a `Client` passes on what its namespaces share
const LISTENERS = new WeakMap(); // by signal
const MISDIRECTED = 'the answer is for another namespace: check the proxy';
const FOREIGN = "the answer isn't Stint's: check the address and the proxy";
const MISSING_KEY = 'the API key is missing or empty';
const INVALID_KEY = "the API key contains a line break or another character that isn't printable ASCII";

/** Stint refused to issue IDs, and will refuse again until somebody fixes the cause. */
class Refused extends Error {
  name = 'Refused';

  /**
   * @param {number} status the HTTP status
   * @param {string} type the cause, such as `quota-reached` or `unauthorized`
   * @param {string} detail what to do, for people
   */
  constructor(status, type, detail) {
    super(`${status} ${type}: ${detail}`);
    this.status = status;
    this.type = type;
  }
}

/** No reserved IDs are left, and no server issued new ones in time. Try again later. */
class Unavailable extends Error {
  name = 'Unavailable';
}

/** What all namespaces of a client know about a server. */
class Server {
  requests = { false: 0, true: 0 }; // in progress, by whether their namespace has received ranges
  // When the newest request began that got IDs, that got any answer, and that got none.
  issued = 0;
  answered = 0;
  unanswered = 0;

  /**
   * @param {URL} url
   * @param {import('node:http').Agent} agent
   */
  constructor(url, agent) {
    this.url = url;
    this.agent = agent;
  }

  /** A server that has half of the slots may have just frozen, so the other half goes elsewhere. */
  get isBusy() {
    return this.requests.false + this.requests.true >= SLOTS / 2;
  }

  /** If a later request was answered, then only one namespace was slow. */
  get isSilent() {
    return this.unanswered > this.answered;
  }

  /**
   * @param {boolean} hasRanges
   * @param {number} began
   * @param {boolean} isAnswered
   * @param {boolean} hasIds
   */
  record(hasRanges, began, isAnswered, hasIds) {
    this.requests[hasRanges] -= 1;
    if (isAnswered) this.answered = Math.max(this.answered, began);
    else this.unanswered = Math.max(this.unanswered, began);
    if (hasIds) this.issued = Math.max(this.issued, began);
  }

  /** Closes the idle connections. */
  disconnect() {
    for (const socket of Object.values(this.agent.freeSockets ?? {}).flat()) socket.destroy();
  }
}

/** A fair semaphore. */
class Slots {
  #free;
  /** @type {(() => void)[]} */
  #queue = [];

  /** @param {number} count */
  constructor(count) {
    this.#free = count;
  }

  async acquire() {
    if (this.#free > 0) this.#free -= 1;
    else await new Promise((grant) => this.#queue.push(grant));
  }

  release() {
    if (this.#queue.length > 0) this.#queue.shift()();
    else this.#free += 1;
  }
}

/**
 * What all clients of a process with the same servers share: the tokens by which Stint notices a rollback, and the
 * connections. It outlives them, because a rollback may be proven only by a client that is gone, or by that of another
 * namespace.
 */
class Deployment {
  /** @type {Map<string, WeakRef<Deployment>>} by their servers */
  static #all = new Map();
  /** @type {Set<Deployment>} These are kept although no client may use them. The oldest comes first. */
  static #recent = new Set();

  /** @type {string[]} the oldest first; replaced and never changed, because requests remember what they sent */
  tokens = [];
  /** @type {Map<string, import('node:http').Agent>} by URL */
  #agents = new Map();

  /** @param {URL[]} urls */
  static of(urls) {
    const name = [...new Set(urls.map((url) => url.href.toLowerCase()))].sort().join();
    let deployment = Deployment.#all.get(name)?.deref();
    if (!deployment) {
      for (const [other, reference] of Deployment.#all) if (!reference.deref()) Deployment.#all.delete(other);
      deployment = new Deployment();
      Deployment.#all.set(name, new WeakRef(deployment));
    }
    deployment.#keep();
    return deployment;
  }

  #keep() {
    const recent = Deployment.#recent;
    recent.delete(this);
    recent.add(this);
    if (recent.size > MAX_RECENT) recent.delete(recent.values().next().value);
  }

  /**
   * If each client had its own agent, a service that creates one for each request would pile up idle connections.
   *
   * @param {URL} url
   */
  agent(url) {
    if (!this.#agents.has(url.href)) this.#agents.set(url.href, createAgent(url));
    return this.#agents.get(url.href);
  }

  /**
   * An answer replaces only the tokens that its server has seen.
   *
   * @param {string[]} sent the tokens of the request
   * @param {string} header all lines of the answer's `Stint-Witness`
   */
  renewTokens(sent, header) {
    const received = new Set(header.split(',').flatMap((value) => TOKEN.exec(value)?.[1] ?? []));
    if (received.size === 0) return;
    const kept = this.tokens.filter((token) => !sent.includes(token) && !received.has(token));
    this.tokens = [...kept, ...received].slice(-MAX_TOKENS);
    this.#keep();
  }
}

/** What all namespaces of a client share: the servers, and the slots for requests. */
class Cluster {
  /** @type {Server[]} in random order */
  servers = [];
  slots = new Slots(SLOTS);
  unreservedSlots = new Slots(SLOTS - RESERVED_SLOTS); // A namespace without ranges first needs one of these.

  /**
   * @param {string | readonly string[]} addresses
   * @param {string} [caFile]
   */
  constructor(addresses, caFile) {
    const context = caFile === undefined ? undefined : trusting(caFile);
    const urls = [addresses].flat().map(serverUrl);
    if (urls.length === 0) throw new TypeError('there must be at least one server');
    this.deployment = Deployment.of(urls);
    for (const url of urls) {
      // A connection that one authority has vouched for must not go to a client that trusts another.
      const agent = context ? createAgent(url, context) : this.deployment.agent(url);
      this.servers.splice(Math.floor(Math.random() * (this.servers.length + 1)), 0, new Server(url, agent));
    }
  }

  /**
   * Returns the best server that is due for a namespace. Its `record` must follow.
   *
   * @param {Map<Server, number>} due
   * @param {boolean} hasRanges
   * @returns {Server | undefined}
   */
  choose(due, hasRanges) {
    const now = performance.now();
    const anyAnswers = this.servers.some((server) => !server.isSilent);
    for (const [server, time] of due) {
      // One request of each kind finds out whether a silent server is back. More could fill all slots.
      if (anyAnswers && server.isSilent && server.requests[hasRanges] > 0) due.set(server, Math.max(time, now + 100));
    }
    const order = (a, b) =>
      due.get(a) - due.get(b) || a.isSilent - b.isSilent || a.isBusy - b.isBusy || b.issued - a.issued;
    const [best] = [...this.servers].sort(order);
    if (due.get(best) > now) return undefined;
    best.requests[hasRanges] += 1;
    return best;
  }
}

/**
 * Issues the IDs of one namespace.
 *
 * @template {boolean} [Big=false] the option `bigint`
 */
class Ids {
  #key;
  #headers;
  #cluster;
  #namespace;
  #options;
  #maxAge;
  #ranges = []; // { next, step, left, expires }, the oldest last: `shift` would copy a long array each time
  #calls = new Set(); // { id, sendBy, wake } of each call that waits, the oldest first
  #isOnDemand; // by choice, or once Stint has said that these IDs can't be reserved
  #hasRanges = false; // whether it has ever received any
  #maxCount = MAX_COUNT;
  #left = 0;
  #size = 10; // of the last request
  #spare = 0; // A busy client refills with so many IDs left already.
  #isScrambled = false;
  #longRate = 0; // IDs a millisecond, as moving averages
  #shortRate = 0;
  #used = 0;
  #usedSince = performance.now();
  #isRefilling = false;
  #isWanted = false; // whether a call has found few IDs left, since the refill's last failure
  #resume; // continues a refill that waits for the next call
  #failRequest; // ends the request in progress
  #isClosed = false;
  #refusal;
  #refusedUntil = 0;
  #failures = new Map(); // the last one of each server, since IDs last arrived
  #due; // when this namespace may ask each server again
  #slotUses = 0; // the attempts with the current slot; 0 without a slot
  #pause = { wake: undefined }; // of the refill, until a server is due

  /**
   * @param {string | readonly string[]} servers URLs such as `http://node-1:8080`
   * @param {string | undefined} key the API key
   * @param {string} namespace
   * @param {object} [options] All times are in milliseconds.
   * @param {number} [options.reserve] how long the reserved IDs should last at the current rate
   * @param {number} [options.timeout] how long one request to a server may take
   * @param {number} [options.patience] how long `next` waits if no IDs are left
   * @param {Big} [options.bigint] whether `next` returns a BigInt
   * @param {string} [options.caFile] a PEM file with the certificate authorities to trust, instead of the usual ones
   * @param {boolean} [options.onDemand] whether each call waits for a request, as it does for ordered IDs
   */
  constructor(servers, key, namespace, options = {}) {
    checkOptions(options);
    // A `Client` passes on whatever a call names, and the server refuses that.
    if (!options[CLUSTER] && (typeof namespace !== 'string' || namespace === '')) {
      throw new TypeError('the namespace is missing');
    }
    const { reserve = 60_000, timeout = 3_000, patience = 10_000, bigint = false, caFile, onDemand = false } = options;
    this.#isOnDemand = onDemand;
    this.#cluster = options[CLUSTER] ?? new Cluster(servers, caFile);
    this.#due = new Map(this.#cluster.servers.map((server) => [server, 0]));
    this.#key = `${key ?? ''}`.replace(/^[ \t\r\n]+|[ \t\r\n]+$/g, ''); // Keys from files end with a line break.
    // Only the calls fail, because builds import modules without their secrets.
    if (!/^[ -~]+$/.test(this.#key)) {
      this.#refusal = [401, 'unauthorized', this.#key ? INVALID_KEY : MISSING_KEY];
      this.#refusedUntil = Infinity;
    }
    this.#headers = {
      Authorization: `Bearer ${this.#key}`,
      'Content-Type': 'application/json',
      'User-Agent': `stint-ids-javascript/${VERSION}`,
    };
    this.#namespace = namespace;
    // Snowflake IDs contain the time of their reservation, so old ones are dropped.
    this.#maxAge = namespace === 'snowflake' ? Math.max(2 * reserve, 1_000) : Infinity;
    this.#options = {
      reserve: Math.min(reserve, LONGEST_RESERVE),
      timeout: Math.min(timeout, LONGEST_TIMER),
      patience,
      bigint,
    };
  }

  /**
   * Returns an ID that nobody else gets. Throws `Refused` or `Unavailable`.
   *
   * @param {{ signal?: AbortSignal }} [options] If `signal` aborts, the call throws its reason, and takes no ID.
   * @returns {Promise<Big extends true ? bigint : number>}
   */
  async next(options) {
    const id = this.#takeFor(options) ?? (await this.#wait(options));
    if (this.#options.bigint) return BigInt(id);
    if (id <= Number.MAX_SAFE_INTEGER) return Number(id);
    return failLater(
      new RangeError(`${id} is too large for a number: set \`bigint\`, or use a namespace with \`int53\``),
    );
  }

  /**
   * Returns a new ID as text. These texts sort like the IDs, also in columns that ignore case.
   *
   * @param {string} prefix
   * @param {{ signal?: AbortSignal }} [options] If `signal` aborts, the call throws its reason, and takes no ID.
   * @returns {Promise<string>}
   */
  async text(prefix, options) {
    const id = this.#takeFor(options) ?? (await this.#wait(options));
    const digits = BigInt(id).toString(32).padStart(13, '0');
    return `${prefix}_${digits.replace(/./g, (digit) => DIGITS[parseInt(digit, 32)])}`;
  }

  /**
   * Says how many IDs are left, and has each server's last error since IDs last arrived. It sends no request.
   *
   * @returns {{ left: number, failure: string | undefined }}
   */
  status() {
    this.#dropExpired();
    const failure = this.#refusedUntil === Infinity ? this.#refusal[2] : [...this.#failures.values()].join('; ');
    return { left: this.#isClosed ? 0 : this.#left, failure: failure || undefined };
  }

  /** Drops the reserved IDs, ends all waiting calls and requests, and closes the connections. */
  close() {
    this.#isClosed = true;
    this.#ranges = [];
    for (const server of this.#cluster.servers) server.disconnect();
    this.#failRequest?.(new Error('the client is closed'));
    this.#pause.wake?.();
    this.#wakeCalls();
  }

  /** Returns a reserved ID, unless there is none or the call must fail. */
  #takeFor(options) {
    const mustFail = options !== undefined && (hasWrongSignal(options) || options?.signal?.aborted);
    return mustFail ? undefined : this.#take();
  }

  /** Returns a reserved ID, if there is one. It is a BigInt only if a number may not be exact. */
  #take() {
    // Next.js' Cache Components would otherwise prerender a route with this ID, and send it to all visitors.
    if (globalThis.fetch?.__nextPatched) randomUUID();
    const isAging = this.#maxAge !== Infinity && this.#dropExpired();
    if (this.#ranges.length === 0) return undefined;
    const range = this.#ranges[this.#ranges.length - 1];
    const id = range.next;
    range.next += range.step;
    range.left -= 1;
    if (range.left === 0) this.#ranges.pop();
    this.#left -= 1;
    this.#used += 1;
    if (!this.#isWanted && (this.#left <= this.#size / 2 || this.#left <= this.#spare || isAging)) {
      this.#refill();
      this.#isWanted = this.#isRefilling;
    }
    return id;
  }

  /** Drops the IDs that have expired, and returns whether even the newest have reached half of their age. */
  #dropExpired() {
    const now = performance.now();
    while (this.#ranges.at(-1)?.expires <= now) this.#left -= this.#ranges.pop().left;
    return this.#ranges[0]?.expires - now < this.#maxAge / 2;
  }

  /** Waits for an ID. If IDs can't be reserved, a request that begins after this call brings it. */
  async #wait(options) {
    if (hasWrongSignal(options)) return failLater(new TypeError('pass an AbortSignal as in next({ signal })'));
    const signal = options?.signal;
    let now = performance.now();
    const deadline = now + this.#options.patience;
    // A number that is requested after `sendBy` would probably arrive after the call has given up, and be lost.
    const call = { id: undefined, sendBy: now + 0.9 * this.#options.patience, wake: undefined };
    const leave = () => {
      this.#calls.delete(call);
      call.wake?.();
    };
    const stopListening = signal && listen(signal, leave);
    this.#calls.add(call);
    try {
      while (call.id === undefined) {
        signal?.throwIfAborted();
        if (this.#isClosed) throw new Error('the client is closed');
        if (now < this.#refusedUntil) throw new Refused(...this.#refusal);
        this.#refill();
        if (this.#options.patience === 0) this.#isWanted = this.#isRefilling; // No call stays to wait for it.
        if (now >= deadline) {
          const failures = [...this.#failures.values()].join('; ') || 'no answer for this call yet';
          throw new Unavailable(`no IDs within ${this.#options.patience} ms: ${failures}`);
        }
        await this.#sleep(call, deadline - now);
        now = performance.now();
      }
      return call.id;
    } catch (error) {
      return failLater(error);
    } finally {
      this.#calls.delete(call);
      if (signal) stopListening();
    }
  }

  /** Requests more IDs in the background, unless a request is in progress or was just refused. */
  #refill() {
    this.#resume?.();
    const now = performance.now();
    if (this.#isRefilling || now < this.#refusedUntil) return;
    // At most ten times as many as before, so that a short burst doesn't reserve IDs for hours.
    const enough = (this.#used / Math.max(now - this.#usedSince, 1)) * this.#options.reserve;
    this.#spare = this.#earn(now) - MAX_COUNT;
    if (this.#maxAge === Infinity && this.#left > Math.max(this.#size / 2, this.#spare)) return; // The rate has fallen.
    const wanted = this.#spare > 0 ? MAX_COUNT : Math.max(enough, 100);
    this.#isRefilling = true;
    this.#request(Math.floor(Math.min(wanted, this.#maxCount, this.#size * 10)));
  }

  /** Adds the used IDs to the rates. Returns how many IDs this client may hold, if that is more than usual. */
  #earn(now) {
    const elapsed = Math.max(now - this.#usedSince, 1);
    const rate = this.#used / elapsed;
    this.#used = 0;
    this.#usedSince = now;
    this.#longRate += (this.#longRate - rate) * Math.expm1(-elapsed / LONG_AVERAGE);
    this.#shortRate += (this.#shortRate - rate) * Math.expm1(-elapsed / SHORT_AVERAGE);
    if (this.#isScrambled || this.#maxAge !== Infinity) return 0;
    return Math.floor(Math.min(this.#longRate * EARNED, this.#shortRate * this.#options.reserve));
  }

  /** Asks the servers until one issues IDs or all refuse. */
  async #request(count) {
    const refusals = new Map([...this.#due.keys()].map((server) => [server, 0])); // in a row
    const needed = this.#refusal ? 1 : Math.ceil(REFUSALS / refusals.size); // Confirming a refusal takes fewer.
    let pause = 20;
    // Failures of earlier refills count only while their pause lasts.
    for (const [server, due] of this.#due) if (due <= performance.now()) this.#due.set(server, 0);
    while (true) {
      await this.#waitForSlot();
      if (this.#isClosed) return this.#releaseSlot();
      const began = performance.now();
      const calls = this.#isOnDemand ? this.#oldestCalls(count, began) : [];
      const asked = this.#isOnDemand ? calls.length : count;
      if (asked === 0) {
        if (this.#calls.size === 0) return this.#finish([], undefined, count); // All calls have given up.
        // They are about to, but new ones may come.
        for (const [server, due] of this.#due) this.#due.set(server, Math.max(due, began + 20));
        continue;
      }
      if (this.#calls.size === 0 && !this.#isWanted) {
        await this.#waitForCall();
        continue;
      }
      const hasRanges = this.#hasRanges;
      const server = this.#cluster.choose(this.#due, hasRanges);
      if (!server) continue;
      let ranges = [];
      let retryAfter = 0;
      let status;
      let refusal;
      try {
        const answer = await this.#post(server, asked, this.#cluster.deployment.tokens);
        status = answer.status;
        const body = status === 200 && !this.#isMisdirected(answer.body) ? answer.body : {};
        ranges = this.#isOnDemand ? singlesOf(body, asked) : rangesOf(body, asked, performance.now() + this.#maxAge);
        if (ranges.length > 0) {
          this.#cluster.deployment.renewTokens(answer.sent, answer.witness);
          this.#failures.clear();
          for (const [place, call] of calls.entries()) this.#serve(call, ranges[place].next);
          return this.#finish(this.#isOnDemand ? [] : ranges, undefined, count);
        }
        const problem = this.#problem(status, answer.body);
        if (status === 409 && problem[1] === 'ids-not-reservable' && !this.#isOnDemand) {
          this.#isOnDemand = true;
          continue;
        }
        if (status === 409 && TOO_FEW_LEFT.includes(problem[1]) && asked > 1) {
          count = Math.floor(asked / 2); // Fewer IDs may be left.
          this.#longRate = 0;
          this.#spare = 0;
          continue;
        }
        if (status >= 300 && status < 500 && ![408, 425, 429].includes(status)) refusal = problem;
        this.#failures.set(server, `${server.url} answered ${status} ${problem[1]}: ${problem[2]}`);
        retryAfter = answer.retryAfter;
      } catch (error) {
        if (this.#isClosed) continue;
        // Whatever it is, another server may work.
        this.#failures.set(server, `${server.url} failed: ${this.#withoutKey(describe(error))}`);
      } finally {
        server.record(hasRanges, began, status !== undefined, ranges.length > 0);
      }
      server.disconnect(); // A load balancer can then choose another node.
      this.#isWanted = false;
      // Stint may answer 429 to a key that it has often refused.
      if (status !== 429) refusals.set(server, refusal ? refusals.get(server) + 1 : 0);
      this.#due.set(server, performance.now());
      if (Math.min(...refusals.values()) >= needed) return this.#finish([], refusal, count);
      if (!refusal || refusals.get(server) > needed) {
        this.#due.set(server, performance.now() + Math.max(retryAfter, pause * (0.5 + Math.random() / 2)));
        pause = Math.min(pause * 2, 1_000);
      }
    }
  }

  /** Returns at most `count` calls for which a request is still in time. */
  #oldestCalls(count, now) {
    const oldest = [];
    for (const call of this.#calls) {
      if (oldest.length === count) break;
      if (now < call.sendBy) oldest.push(call);
    }
    return oldest;
  }

  /** Ends the wait of one call. The others stay asleep, because there may be thousands. */
  #serve(call, id) {
    call.id = id;
    this.#calls.delete(call);
    call.wake();
  }

  /** Each request keeps the process running, so a script would never end if a refill went on without calls. */
  #waitForCall() {
    this.#releaseSlot();
    return new Promise((resolve) => {
      this.#resume = resolve;
    });
  }

  /** Waits until a server is due and this namespace has a slot. */
  async #waitForSlot() {
    const due = Math.min(...this.#due.values());
    // A slot lasts for one round of the servers, so that a failover doesn't queue again.
    if (performance.now() < due || this.#slotUses > this.#due.size) this.#releaseSlot();
    while (!this.#isClosed && performance.now() < due) await this.#sleep(this.#pause, due - performance.now());
    if (this.#slotUses === 0) {
      if (!this.#hasRanges) await this.#cluster.unreservedSlots.acquire();
      await this.#cluster.slots.acquire();
    }
    this.#slotUses += 1;
  }

  #releaseSlot() {
    if (this.#slotUses === 0) return;
    this.#cluster.slots.release();
    if (!this.#hasRanges) this.#cluster.unreservedSlots.release();
    this.#slotUses = 0;
  }

  #isMisdirected(body) {
    return (body?.namespace ?? `${this.#namespace}`) !== `${this.#namespace}`;
  }

  /** Returns the arguments of `Refused`. Other servers' pages aren't quoted, because they may show the key. */
  #problem(status, body) {
    if (status === 200 && this.#isMisdirected(body)) return [status, '', MISDIRECTED];
    if (status < 300 || typeof body?.type !== 'string') return [status, '', FOREIGN];
    return [status, body.type.split('/').pop(), this.#withoutKey(`${body.detail ?? ''}`)];
  }

  #withoutKey(text) {
    return text.replaceAll(this.#key, '***');
  }

  #finish(ranges, refusal, count) {
    this.#releaseSlot();
    // Only scrambled IDs don't rise. Their digits say how few there are, so take at most about a thousandth.
    if (ranges.some(({ next }, place) => place > 0 && next < ranges[place - 1].next)) {
      const highest = ranges.reduce((most, { next }) => Math.max(most, Number(next)), 0);
      this.#maxCount = Math.min(Math.max(highest / 1_000, 100), MAX_COUNT);
      this.#isScrambled = true;
    }
    if (!this.#isClosed) this.#ranges = ranges.reverse().concat(this.#ranges);
    for (const { left } of ranges) this.#left += left;
    this.#hasRanges ||= ranges.length > 0;
    this.#refusal = refusal;
    this.#refusedUntil = refusal ? performance.now() + 1_000 : 0;
    this.#size = count;
    this.#isRefilling = false;
    this.#isWanted = false;
    for (const call of this.#calls) {
      const id = this.#left > 0 ? this.#take() : undefined;
      if (id === undefined) break;
      this.#serve(call, id);
    }
    if (refusal) this.#wakeCalls();
    else if (this.#calls.size > 0 && !this.#isClosed) this.#refill();
  }

  async #post(server, count, tokens) {
    const { answer, text } = await this.#send(server, count, tokens);
    if (tokens.length > 0 && [400, 431].includes(answer.statusCode) && !this.#isClosed) {
      server.disconnect();
      return this.#post(server, count, []); // A proxy may refuse the header.
    }
    let body;
    try {
      // As JSON numbers, large IDs would lose digits.
      body = JSON.parse(text.replace(/"(start|end|step)"\s*:\s*(\d+)/g, '"$1":"$2"'));
    } catch {
      body = {}; // the answer of a proxy
    }
    // Maintenance pages often say an hour, but end earlier.
    const retryAfter = Math.min(Number(answer.headers['retry-after']) || 0, 60) * 1_000;
    const witness = answer.headers['stint-witness'] ?? '';
    return { status: answer.statusCode, retryAfter, body, sent: tokens, witness };
  }

  /**
   * Sends one request, and reads its answer. This doesn't use `fetch`, whose connections can't be closed. With HTTP/2,
   * it would keep asking a dead node behind a load balancer.
   */
  async #send(server, count, tokens) {
    // Cloudflare Workers pass the request on to `fetch`, where Next.js answers it from its cache if it looks like an
    // earlier one.
    const headers = { ...this.#headers, 'X-Request-Id': randomUUID() };
    if (tokens.length > 0) headers['Stint-Witness'] = tokens.join(',');
    const body = JSON.stringify({ namespace: this.#namespace, count, as: this.#isOnDemand ? 'string' : 'ranges' });
    const protocol = server.url.protocol === 'https:' ? https : http;
    // `request` is looked up now, because mocks replace it.
    const request = protocol.request(server.url, { method: 'POST', headers, agent: server.agent });
    const { promise, resolve, reject } = Promise.withResolvers();
    // Destroying the request isn't enough while it waits for a proxy's answer to CONNECT.
    const fail = (error) => {
      reject(error);
      request.destroy();
    };
    this.#failRequest = fail;
    const timer = setTimeout(() => fail(new Error('timed out')), this.#options.timeout);
    request.on('error', fail);
    request.on('response', (answer) => readText(answer).then((text) => resolve({ answer, text }), fail));
    request.end(body);
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
      this.#failRequest = undefined;
    }
  }

  /** Waits for `sleeper.wake()`, at most `ms`. The pause of a refill doesn't keep the process running. */
  #sleep(sleeper, ms) {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, Math.min(ms, LONGEST_TIMER));
      if (sleeper === this.#pause) timer.unref?.();
      sleeper.wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  #wakeCalls() {
    for (const call of this.#calls) call.wake();
  }
}

/**
 * Issues the IDs of any number of namespaces, such as one for each tenant.
 *
 * @template {boolean} [Big=false] the option `bigint`
 */
class Client {
  #create;
  #byName = new Map();
  #isClosed = false;

  /**
   * @param {string | readonly string[]} servers URLs such as `http://node-1:8080`
   * @param {string | undefined} key the API key
   * @param {{ reserve?: number, timeout?: number, patience?: number, bigint?: Big, caFile?: string,
   *   onDemand?: boolean }} [options]
   */
  constructor(servers, key, options = {}) {
    checkOptions(options);
    const shared = { ...options, [CLUSTER]: new Cluster(servers, options.caFile) };
    this.#create = (namespace) => new Ids(servers, key, namespace, shared);
  }

  /**
   * Returns an ID of this namespace that nobody else gets. Throws `Refused` or `Unavailable`.
   *
   * @param {string} namespace
   * @param {{ signal?: AbortSignal }} [options] If `signal` aborts, the call throws its reason, and takes no ID.
   * @returns {Promise<Big extends true ? bigint : number>}
   */
  async next(namespace, options) {
    return this.#ids(namespace).next(options);
  }

  /**
   * Like `text` of `Ids`, for this namespace.
   *
   * @param {string} namespace
   * @param {string} prefix
   * @param {{ signal?: AbortSignal }} [options] If `signal` aborts, the call throws its reason, and takes no ID.
   * @returns {Promise<string>}
   */
  async text(namespace, prefix, options) {
    return this.#ids(namespace).text(prefix, options);
  }

  /**
   * Like `status` of `Ids`, for this namespace.
   *
   * @param {string} namespace
   * @returns {{ left: number, failure: string | undefined }}
   */
  status(namespace) {
    return (this.#byName.get(namespace) ?? this.#create(namespace)).status();
  }

  #ids(namespace) {
    if (!this.#byName.has(namespace)) this.#byName.set(namespace, this.#create(namespace));
    const ids = this.#byName.get(namespace);
    if (this.#isClosed) ids.close();
    return ids;
  }

  /** Drops the reserved IDs, ends all waiting calls and requests, and closes the connections. */
  close() {
    this.#isClosed = true;
    for (const ids of this.#byName.values()) ids.close();
  }
}

/** Throws a `TypeError` for a wrong option, which would otherwise be ignored or look like an outage. */
function checkOptions(options) {
  if (typeof options !== 'object' || options === null) throw new TypeError('the options must be an object');
  for (const [name, value] of Object.entries(options)) {
    if (!OPTIONS.includes(name)) throw new TypeError(`${name} is no option: there are ${OPTIONS.join(', ')}`);
    if (value === undefined) continue;
    if (TIMES.includes(name) && !(typeof value === 'number' && value >= 0)) {
      throw new TypeError(`${name} must be a number of 0 or more milliseconds, not the ${typeof value} ${value}`);
    }
    if (SWITCHES.includes(name) && typeof value !== 'boolean') {
      throw new TypeError(`${name} must be true or false, not the ${typeof value} ${value}`);
    }
    if (name === 'caFile' && typeof value === 'number') throw new TypeError('caFile must be the name of a file');
  }
  if (options.timeout === 0) throw new TypeError('timeout is 0, so no request could succeed');
}

/** A bare signal would otherwise be ignored, and the call could never be cancelled. */
function hasWrongSignal(options) {
  return options?.aborted !== undefined || (Boolean(options?.signal) && options.signal.aborted === undefined);
}

/**
 * Calls `listener` when the signal aborts. Returns a function that undoes this. All calls share one real listener,
 * because adding thousands to a signal takes quadratic time.
 */
function listen(signal, listener) {
  if (!LISTENERS.has(signal)) LISTENERS.set(signal, new Set());
  const listeners = LISTENERS.get(signal);
  listeners.add(listener);
  signal.addEventListener('abort', callListeners);
  return () => {
    listeners.delete(listener);
    // A listener keeps a signal of `AbortSignal.any` in memory.
    if (listeners.size === 0) signal.removeEventListener('abort', callListeners);
  };
}

function callListeners({ target }) {
  for (const listener of LISTENERS.get(target)) listener();
}

/**
 * Throws the error after the event loop has run. Otherwise, a loop that retries at once would only ever run microtasks,
 * and starve all timers and all answers, also the one that it needs.
 */
async function failLater(error) {
  await setImmediate(); // The global function of this name would hang under Jest's fake timers.
  throw error;
}

/** Returns the URL from which a server issues IDs. `place` is its index among the servers. */
function serverUrl(address, place) {
  if (typeof address !== 'string' || !SERVER.test(address.trim()) || !URL.canParse(address)) {
    // The error doesn't quote the address, which may contain a password.
    throw new TypeError(
      `server number ${place + 1} must be a URL such as http://node-1:8080, without a user, a password or a query`,
    );
  }
  return new URL(`${address.trim().replace(/\/+$/, '')}/api/v1/ids`);
}

/** `secureContext` has the authorities of `caFile`. */
function createAgent(url, secureContext) {
  const options = { keepAlive: true, timeout: MAX_IDLE };
  if (url.protocol === 'http:') return new http.Agent({ ...options, proxyEnv: {} }); // A proxy could read the key.
  return new https.Agent({ ...options, secureContext, proxyEnv: https.globalAgent.options?.proxyEnv });
}

function trusting(caFile) {
  // The file may have only an intermediate authority.
  return createSecureContext({ ca: readAuthorities(caFile), allowPartialTrustChain: true });
}

/** Returns the certificates in a PEM file. Node.js itself would ignore invalid ones. */
function readAuthorities(file) {
  let text;
  try {
    text = readFileSync(file, 'utf8');
  } catch (error) {
    throw new TypeError(`can't read the certificate authority ${file}: ${error.message}`);
  }
  const certificates = text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [''];
  try {
    return certificates.map((certificate) => new X509Certificate(certificate).toString());
  } catch {
    throw new TypeError(`the certificate authority ${file} isn't a PEM file with certificates`);
  }
}

/** If a name has several addresses, the error has no message, but one further error for each address. */
function describe(error) {
  return (error.errors ?? [error]).join(', ');
}

/** Reads the body of an answer. Leaving the loop early closes the connection. */
async function readText(body) {
  const decoder = new TextDecoder();
  let text = '';
  let size = 0;
  for await (const bytes of body) {
    size += bytes.length;
    if (size > MAX_ANSWER_BYTES) throw new Error('the answer is larger than 8 MiB');
    text += decoder.decode(bytes, { stream: true });
  }
  return text + decoder.decode();
}

/** Returns the ranges of an answer, or none unless all are valid and have at most `count` IDs together. */
function rangesOf(body, count, expires) {
  const ranges = [];
  let total = 0;
  for (const part of Array.isArray(body?.ranges) ? body.ranges : []) {
    const numbers = [part?.start, part?.end, part?.step ?? '1'];
    if (!numbers.every((number) => /^\d+$/.test(number))) return [];
    const [next, end, step] = numbers.map(BigInt);
    if (next >= end || step === 0n || (end - next) % step !== 0n) return [];
    const left = Number((end - next) / step);
    total += left;
    if (total > count || end - step >= 2n ** 63n) return [];
    const exact = end <= Number.MAX_SAFE_INTEGER ? Number : BigInt; // Numbers are much faster.
    ranges.push({ next: exact(next), step: exact(step), left, expires });
  }
  return ranges;
}

/** Returns the IDs of an answer as the starts of ranges, or none unless it has `count` decimal strings. */
function singlesOf(body, count) {
  const isValid = (id) => typeof id === 'string' && /^\d{1,19}$/.test(id) && BigInt(id) < 2n ** 63n;
  if (!Array.isArray(body?.ids) || body.ids.length !== count || !body.ids.every(isValid)) return [];
  return body.ids.map((id) => ({ next: BigInt(id) }));
}

exports.Refused = Refused;
exports.Unavailable = Unavailable;
exports.Ids = Ids;
exports.Client = Client;
