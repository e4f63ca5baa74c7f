/** Stint refused to issue IDs, and will refuse again until somebody fixes the cause. */
export class Refused extends Error {
    /**
     * @param {number} status the HTTP status
     * @param {string} type the cause, such as `quota-reached` or `unauthorized`
     * @param {string} detail what to do, for people
     */
    constructor(status: number, type: string, detail: string);
    status: number;
    type: string;
}
/** No reserved IDs are left, and no server issued new ones in time. Try again later. */
export class Unavailable extends Error {
}
/**
 * Issues the IDs of one namespace.
 *
 * @template {boolean} [Big=false] the option `bigint`
 */
export class Ids<Big extends boolean = false> {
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
    constructor(servers: string | readonly string[], key: string | undefined, namespace: string, options?: {
        reserve?: number | undefined;
        timeout?: number | undefined;
        patience?: number | undefined;
        bigint?: Big | undefined;
        caFile?: string | undefined;
        onDemand?: boolean | undefined;
    });
    /**
     * Returns an ID that nobody else gets. Throws `Refused` or `Unavailable`.
     *
     * @param {{ signal?: AbortSignal }} [options] If `signal` aborts, the call throws its reason, and takes no ID.
     * @returns {Promise<Big extends true ? bigint : number>}
     */
    next(options?: {
        signal?: AbortSignal;
    }): Promise<Big extends true ? bigint : number>;
    /**
     * Returns a new ID as text. These texts sort like the IDs, also in columns that ignore case.
     *
     * @param {string} prefix
     * @param {{ signal?: AbortSignal }} [options] If `signal` aborts, the call throws its reason, and takes no ID.
     * @returns {Promise<string>}
     */
    text(prefix: string, options?: {
        signal?: AbortSignal;
    }): Promise<string>;
    /**
     * Says how many IDs are left, and has each server's last error since IDs last arrived. It sends no request.
     *
     * @returns {{ left: number, failure: string | undefined }}
     */
    status(): {
        left: number;
        failure: string | undefined;
    };
    /** Drops the reserved IDs, ends all waiting calls and requests, and closes the connections. */
    close(): void;
}
/**
 * Issues the IDs of any number of namespaces, such as one for each tenant.
 *
 * @template {boolean} [Big=false] the option `bigint`
 */
export class Client<Big extends boolean = false> {
    /**
     * @param {string | readonly string[]} servers URLs such as `http://node-1:8080`
     * @param {string | undefined} key the API key
     * @param {{ reserve?: number, timeout?: number, patience?: number, bigint?: Big, caFile?: string,
     *   onDemand?: boolean }} [options]
     */
    constructor(servers: string | readonly string[], key: string | undefined, options?: {
        reserve?: number;
        timeout?: number;
        patience?: number;
        bigint?: Big;
        caFile?: string;
        onDemand?: boolean;
    });
    /**
     * Returns an ID of this namespace that nobody else gets. Throws `Refused` or `Unavailable`.
     *
     * @param {string} namespace
     * @param {{ signal?: AbortSignal }} [options] If `signal` aborts, the call throws its reason, and takes no ID.
     * @returns {Promise<Big extends true ? bigint : number>}
     */
    next(namespace: string, options?: {
        signal?: AbortSignal;
    }): Promise<Big extends true ? bigint : number>;
    /**
     * Like `text` of `Ids`, for this namespace.
     *
     * @param {string} namespace
     * @param {string} prefix
     * @param {{ signal?: AbortSignal }} [options] If `signal` aborts, the call throws its reason, and takes no ID.
     * @returns {Promise<string>}
     */
    text(namespace: string, prefix: string, options?: {
        signal?: AbortSignal;
    }): Promise<string>;
    /**
     * Like `status` of `Ids`, for this namespace.
     *
     * @param {string} namespace
     * @returns {{ left: number, failure: string | undefined }}
     */
    status(namespace: string): {
        left: number;
        failure: string | undefined;
    };
    /** Drops the reserved IDs, ends all waiting calls and requests, and closes the connections. */
    close(): void;
}
