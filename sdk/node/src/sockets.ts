// The client for Node.js, which has connections of its own.

import { readFileSync } from "node:fs";
import { BaseClient, BaseOptions } from "./client.js";
import { Security, SocketNode } from "./http.js";
import { checkedKey } from "./node.js";
import { rulesFiles } from "./rules-file.js";

export interface ClientOptions extends BaseOptions, Security {
  /**
   * With "local": the file that keeps the rules for a start in an outage, in which {domain} stands for the domain.
   * The default is in the user's cache directory, and "" turns it off.
   */
  rulesFile?: string;
}

/** Reads a file at most once a second. While it is missing or empty, as during a renewal, the last key stays. */
function keyIn(path: string): () => string {
  const read = () => checkedKey(readFileSync(path, "latin1"));
  let key = read();
  let until = 0;
  return () => {
    if (performance.now() < until) return key;
    until = performance.now() + 1000;
    try {
      key = read() || key;
    } catch {
      // The nodes refuse the last key once it has expired, and that is reported.
    }
    return key;
  };
}

/** A client of one domain. It connects at its first call. A subject is an object of attributes, or a Limit. */
export class Client extends BaseClient {
  constructor({ keyFile, ...options }: ClientOptions) {
    if (keyFile && options.key) throw new TypeError("weir: give only one of key and keyFile");
    if (keyFile) options.key = keyIn(keyFile);
    super(options, (url) => new SocketNode(url, options), true, (urls, warn) => rulesFiles(options.rulesFile, urls, warn));
  }
}
