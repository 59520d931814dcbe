// What "weir-client/web" is in Cloudflare's workerd, which ends a request's work with its response.

// @ts-ignore: only workerd has this module
import * as runtime from "cloudflare:workers";
import { Client as WebClient, type ClientOptions } from "./web.js";

export * from "./web.js";

/** A client whose settlements outlast the response. */
export class Client extends WebClient {
  constructor(options: ClientOptions) {
    super({ waitUntil: runtime.waitUntil, ...options });
  }
}
