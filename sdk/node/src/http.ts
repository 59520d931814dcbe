// Connections to a node, and as much of HTTP/1.1 as its answers need. node:http takes longer than the check itself.

import * as dns from "node:dns";
import * as net from "node:net";
import * as tls from "node:tls";
import { after, Credentials, LATE_TIME, Link, Message, Node, Reply, TIMED_OUT } from "./node.js";

const MAX_ANSWER = 9 << 20; // bytes; the body of a node's answer has at most 8 MiB
const MAX_IDLE = 64; // connections to one node
const MAX_AGE = 30_000; // after it a connection gets no call, since its name or its balancer may lead elsewhere
const MAX_LATE = 256; // connections to one node that wait for a late answer
const NOT_A_NODE = "the answer is not a node's: check the port, and whether it needs https://";

type Dial = (onread: net.OnReadOpts) => net.Socket;

/** An answer that arrives in parts. */
export class Answer {
  status = 0;
  body = "";
  reusable = false; // whether the connection can take another request
  private length = NaN; // it stays NaN if the body comes in chunks, or ends with the connection
  private chunked = false;
  private unread: Buffer = Buffer.alloc(0);
  private chunks: Buffer[] = [];
  private size = 0;

  /** Takes the next bytes, and reports whether the answer is complete. */
  feed(data: Buffer): boolean {
    this.size += data.length;
    if (this.size > MAX_ANSWER) throw new Error("the answer is too long");
    this.unread = this.unread.length > 0 ? Buffer.concat([this.unread, data]) : data;
    while (this.status < 200) { // interim answers are skipped
      if (!this.readHead()) return false;
    }
    if (this.chunked) return this.readChunks();
    if (!(this.unread.length >= this.length)) return false;
    this.body = this.unread.toString();
    return true;
  }

  /** Takes the end of the connection, and returns an error unless that completes the answer. */
  end(): Error | undefined {
    if (this.status < 200 || this.chunked || !Number.isNaN(this.length)) return new Error("the connection was closed");
    [this.body, this.reusable] = [this.unread.toString(), false];
    return this.body.startsWith("{") ? undefined : new Error(NOT_A_NODE);
  }

  private readHead(): boolean {
    if (this.unread.length === 0) return false;
    if (this.unread[0] !== "H".charCodeAt(0)) throw new Error("the answer is not HTTP/1: use the node's HTTP port");
    const end = this.unread.indexOf("\r\n\r\n");
    if (end < 0) return false;
    const head = this.unread.toString("latin1", 0, end).toLowerCase();
    this.unread = this.unread.subarray(end + 4);
    this.status = Number(/^http\/1\.[01] (\d{3})/.exec(head)?.[1]);
    this.length = Number(/\r\ncontent-length:[ \t]*(\d+)/.exec(head)?.[1]);
    if (!this.status) throw new Error(NOT_A_NODE);
    this.chunked = /\r\ntransfer-encoding:[ \t]*chunked/.test(head);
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
class Connection implements Link {
  readonly socket: net.Socket;
  readonly opened = performance.now();
  private answer = new Answer();
  private wake?: (error?: unknown) => void;

  constructor(dial: Dial, private readonly node: SocketNode) {
    const buffer = Buffer.alloc(64 << 10); // each read overwrites it
    // onread bypasses the socket's stream. Other runtimes may ignore it, and emit "data" instead.
    const socket = dial({ buffer, callback: (size) => this.receive(Buffer.from(buffer.subarray(0, size))) });
    this.socket = socket;
    socket.setNoDelay().unref();
    socket.once(socket instanceof tls.TLSSocket ? "secureConnect" : "connect", () => this.wake?.());
    socket.on("error", (error) => this.finish(error)).on("end", () => this.finish(this.answer.end()));
    socket.on("data", (data: Buffer) => this.receive(data));
  }

  /** Takes the next bytes. It returns true, which keeps the socket reading. */
  private receive(data: Buffer): true {
    try {
      if (!this.wake) this.socket.destroy();
      else if (this.answer.feed(data)) this.wake();
    } catch (error) {
      this.finish(error);
    }
    return true;
  }

  /** Closes the connection. A call that waits gets the error, or without one the answer. */
  private finish(error: unknown): void {
    this.socket.destroy();
    this.wake?.(error);
  }

  /** Waits for the handshake, or for the answer. */
  wait({ deadline, late, background }: Pick<Message, "deadline" | "late" | "background">): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const expire = () => {
        if (this.wake !== wake) return;
        if (!late || this.node.awaited >= MAX_LATE) return this.finish(TIMED_OUT);
        wake(TIMED_OUT);
        this.node.awaited++;
        void this.wait({ deadline: performance.now() + LATE_TIME, background: true }).then(late).catch(() => {})
          .finally(() => {
            this.node.awaited--;
            this.socket.destroy();
          });
      };
      // setImmediate lets an answer be read that came while the event loop was busy.
      const timer = after(deadline - performance.now(), () => setImmediate(expire), background);
      const wake = (error?: unknown) => {
        clearTimeout(timer);
        this.wake = undefined;
        if (error) reject(error);
        else resolve(this.answer);
      };
      this.wake = wake;
    });
  }

  async exchange(message: Message): Promise<Reply> {
    const { route, body, key, tags } = message;
    this.socket.write(`${route} HTTP/1.1\r\n${this.node.fields}${key && `Authorization: Bearer ${key}\r\n`}` +
      `${tags ? `Weir-Rules: ${tags}\r\n` : ""}Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`);
    this.answer = new Answer();
    const answer = await this.wait(message);
    this.node.keep(this, answer.reusable);
    return answer;
  }
}

export interface Security extends Credentials {
  /** A file with the key, which is read again once a second. */
  keyFile?: string;
  /** The authorities of the nodes, as `{ ca }`, and perhaps a client certificate. Each connection reads it again. */
  tls?: tls.ConnectionOptions;
}

/** A node and its idle connections. */
export class SocketNode extends Node {
  readonly fields = `Host: ${this.parts.host}\r\nContent-Type: application/json\r\n`;
  awaited = 0; // late answers
  private idle: Connection[] = [];
  private readonly dial: Dial;
  private byAddress = new Map<string, SocketNode>(); // the nodes of the last lookup
  private retired = false; // its address has left the name

  /** Without an address, each connection looks the URL's name up. */
  constructor(url: string, security: Security, address?: string) {
    super(url, security);
    const secure = this.parts.protocol === "https:";
    const host = this.parts.hostname.replace(/^\[|\]$/g, "");
    const port = Number(this.parts.port) || (secure ? 443 : 80);
    const servername = net.isIP(host) ? undefined : host;
    this.dial = (onread) => {
      const options = { host: address ?? host, port, onread };
      return secure ? tls.connect({ servername, ...security.tls, ...options }) : net.connect(options);
    };
    const hasOwnLookup = secure && security.tls?.lookup;
    if (servername && !hasOwnLookup) this.lookUp = () => this.nodesOf(host, security);
  }

  private async nodesOf(host: string, security: Security): Promise<Node[]> {
    const found = await new Promise<dns.LookupAddress[]>((resolve, reject) =>
      dns.lookup(host, { all: true }, (error, all) => (error ? reject(error) : resolve(all))));
    const earlier = this.byAddress;
    this.byAddress = new Map(found.length < 2 ? [[host, this]] : found.map(({ address }) =>
      [address, earlier.get(address) ?? new SocketNode(this.url, security, address)]));
    const current = [...this.byAddress.values()];
    for (const node of [this, ...earlier.values()]) {
      node.retired = !current.includes(node);
      if (node.retired) node.disconnect();
    }
    return current;
  }

  async connect(deadline: number, background?: boolean): Promise<Link> {
    const connection = new Connection(this.dial, this);
    await connection.wait({ deadline, background });
    return connection;
  }

  override take(): Link | undefined {
    for (;;) {
      const kept = this.idle.pop();
      if (!kept || (!kept.socket.destroyed && performance.now() < kept.opened + MAX_AGE)) return kept;
      kept.socket.destroy();
    }
  }

  /** @internal */
  keep(connection: Connection, reusable: boolean): void {
    if (reusable && !this.retired && this.idle.length < MAX_IDLE) this.idle.push(connection);
    else connection.socket.destroy();
  }

  override disconnect(): void {
    for (const { socket } of this.idle.splice(0)) socket.destroy();
  }
}
