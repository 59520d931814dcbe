// Connections to a node, and as much of HTTP/1.1 as its answers need. node:http takes longer than the check itself.

import * as net from "node:net";
import * as tls from "node:tls";

const MAX_ANSWER = 9 << 20; // bytes; the body of a node's answer has at most 8 MiB
const MAX_IDLE = 64; // connections to one node
const IDLE_TIME = 30_000; // nodes and load balancers close idle connections later than this

export const TIMED_OUT = new Error("timed out");

/** An answer that arrives in parts. */
export class Answer {
  status = 0;
  body = "";
  reusable = false; // whether the connection can take another request
  private length = NaN; // it stays NaN if the body comes in chunks
  private unread: Buffer = Buffer.alloc(0);
  private chunks: Buffer[] = [];
  private size = 0;

  /** Takes the next bytes, and reports whether the answer is complete. */
  feed(data: Buffer): boolean {
    this.size += data.length;
    if (this.size > MAX_ANSWER) throw new Error("the answer is too long");
    this.unread = this.unread.length > 0 ? Buffer.concat([this.unread, data]) : data;
    if (!this.status && !this.readHead()) return false;
    if (Number.isNaN(this.length)) return this.readChunks();
    if (this.unread.length < this.length) return false;
    this.body = this.unread.toString();
    return true;
  }

  private readHead(): boolean {
    if (this.unread[0] !== "H".charCodeAt(0)) throw new Error("the answer is not HTTP/1: use the node's HTTP port");
    const end = this.unread.indexOf("\r\n\r\n");
    if (end < 0) return false;
    const head = this.unread.toString("latin1", 0, end).toLowerCase();
    this.unread = this.unread.subarray(end + 4);
    this.status = Number(/^http\/1\.[01] (\d{3})/.exec(head)?.[1]);
    this.length = Number(/\r\ncontent-length:[ \t]*(\d+)/.exec(head)?.[1]);
    if (!this.status || (Number.isNaN(this.length) && !head.includes("\r\ntransfer-encoding: chunked"))) {
      throw new Error("the answer is not a node's: check the port, and whether it needs https://");
    }
    this.reusable = head.startsWith("http/1.1") && !head.includes("\r\nconnection: close");
    return true;
  }

  private readChunks(): boolean {
    for (;;) {
      const start = this.unread.indexOf("\r\n") + 2;
      if (start < 2) return false;
      const size = parseInt(this.unread.toString("latin1", 0, start), 16);
      if (!(size >= 0)) throw new Error("the answer has a malformed chunk");
      if (size === 0) break;
      if (this.unread.length < start + size + 2) return false;
      this.chunks.push(this.unread.subarray(start, start + size));
      this.unread = this.unread.subarray(start + size + 2);
    }
    this.body = Buffer.concat(this.chunks).toString();
    return this.unread.includes("\r\n\r\n");
  }
}

/** A connection keeps the process alive only while a call waits, through that call's timer. */
export class Connection {
  idleSince = 0;
  private answer = new Answer();
  private wake?: (error?: unknown) => void;

  constructor(readonly socket: net.Socket) {
    socket.setNoDelay().unref();
    socket.once(socket instanceof tls.TLSSocket ? "secureConnect" : "connect", () => this.wake?.());
    socket.on("error", (error) => this.fail(error)).on("end", () => this.fail(new Error("the connection was closed")));
    socket.on("data", (data) => {
      try {
        if (!this.wake) socket.destroy();
        else if (this.answer.feed(data)) this.wake();
      } catch (error) {
        this.fail(error);
      }
    });
  }

  private fail(error: unknown): void {
    this.socket.destroy();
    this.wake?.(error);
  }

  /** Waits for the handshake, or for the answer. */
  wait(deadline: number): Promise<Answer> {
    return new Promise((resolve, reject) => {
      // setImmediate lets an answer be read that came while the event loop was busy.
      const expire = () => setImmediate(() => this.wake === wake && this.fail(TIMED_OUT));
      const timer = setTimeout(expire, Math.max(Math.ceil(deadline - performance.now()), 1));
      const wake = (error?: unknown) => {
        clearTimeout(timer);
        this.wake = undefined;
        if (error) reject(error);
        else resolve(this.answer);
      };
      this.wake = wake;
    });
  }

  exchange(message: string, deadline: number): Promise<Answer> {
    this.socket.write(message);
    this.answer = new Answer();
    return this.wait(deadline);
  }
}

export interface Security {
  /** An API key. It is sent only over TLS or to loopback, unless plaintextKey is set. */
  key?: string;
  plaintextKey?: boolean;
  /** The authorities of the nodes, as `{ ca }`, and perhaps a client certificate. */
  tls?: tls.ConnectionOptions;
}

/** A node's address, health and idle connections. Times are those of performance.now. */
export class Node {
  pausedUntil = 0; // after it has refused a call for overload
  timeouts = 0; // in a row
  nextProbe = 0;
  private idle: Connection[] = [];
  private readonly dial: () => net.Socket;
  /** Returns the text of a request. It is a closure, so that logging a client does not print its key. */
  readonly message: (route: string, body: string) => string;

  constructor(readonly url: string, security: Security) {
    if (!/^https?:\/\/[^/@?#]+\/?$/.test(url)) {
      throw new TypeError(`weir: "${url}" is not the URL of a node: write one as http://127.0.0.1:7072`);
    }
    const parts = new URL(url);
    const secure = parts.protocol === "https:";
    const host = parts.hostname.replace(/^\[|\]$/g, "");
    const port = Number(parts.port) || (secure ? 443 : 80);
    const key = security.key?.trim() ?? "";
    if (!/^[!-~]*$/.test(key)) throw new TypeError("weir: the key is not one word of ASCII");
    if (key && !secure && !security.plaintextKey && !/^(localhost|::1|127(\.\d+){3})$/.test(host)) {
      throw new TypeError(`weir: a key is not sent to ${url} without TLS: use https://, or set plaintextKey`);
    }
    const servername = net.isIP(host) ? undefined : host;
    this.dial = () => (secure ? tls.connect({ servername, ...security.tls, host, port }) : net.connect(port, host));
    const credential = key && `Authorization: Bearer ${key}\r\n`;
    const fields = `Host: ${parts.host}\r\nContent-Type: application/json\r\n${credential}`;
    this.message = (route, body) =>
      `${route} HTTP/1.1\r\n${fields}Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
  }

  async connect(deadline: number): Promise<Connection> {
    const connection = new Connection(this.dial());
    await connection.wait(deadline);
    return connection;
  }

  take(): Connection | undefined {
    for (;;) {
      const kept = this.idle.pop();
      if (!kept || (!kept.socket.destroyed && performance.now() < kept.idleSince + IDLE_TIME)) return kept;
      kept.socket.destroy();
    }
  }

  keep(connection: Connection, reusable: boolean): void {
    connection.idleSince = performance.now();
    if (reusable && this.idle.length < MAX_IDLE) this.idle.push(connection);
    else connection.socket.destroy();
  }

  disconnect(): void {
    for (const { socket } of this.idle.splice(0)) socket.destroy();
  }
}
