// A connection to one server. Whatever goes wrong in gRPC leaves this file as a Failure.
import { isIP, type Socket } from "node:net";
import { checkServerIdentity, type SecureContext, type TLSSocket } from "node:tls";

import * as grpc from "@grpc/grpc-js";

import { Denied, Ended, Invalid, Standby, Unavailable, type NotDone } from "./errors";
import type { Revocations } from "./revocations";
import { timerMs } from "./values";
import { promised, type Method } from "./wire";

export import Code = grpc.status;

const FINAL = new Map<Code, typeof NotDone>([
  [Code.INVALID_ARGUMENT, Invalid], [Code.UNIMPLEMENTED, Invalid], [Code.PERMISSION_DENIED, Denied],
]);
const MESSAGE_BYTES_MAX = 15 << 20; // a larger one would break the stream that other calls share
const HANDSHAKE_MS = 20_000;
const REVOCATIONS_MS = 1000; // an open connection reads ca.crl this often
const REVOKED = "the server's certificate is revoked";
const CONNECTIONS_MAX = 16; // of a link
const STREAMS_ASSUMED = 100; // of a connection; RFC 9113 asks servers to allow no fewer
// grpc-js hides the HTTP status and the code of a reset, and tells them only in these words.
const HTTP_STATUS = /^Received HTTP status code (\d+)/;
const RESET = "Received RST_STREAM with code 2 (Internal server error)";
const OPTIONS: grpc.ChannelOptions = {
  "grpc.keepalive_time_ms": 2000,
  "grpc.keepalive_timeout_ms": 3000,
  "grpc.use_local_subchannel_pool": 1, // a new link must not inherit an old one's back-off
  "grpc.enable_retries": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.service_config_disable_resolution": 1,
};

export interface Tls {
  context: SecureContext;
  revocations: Revocations;
}

/** What a call is an attempt of. At its end, a call that is still under way is withdrawn. */
export interface Owner {
  readonly over: boolean;
  onEnd(withdraw: () => void): void;
}

/** One attempt has failed. With `inDoubt`, it may have written all the same. */
export class Failure extends Error {
  readonly isFinal: boolean;
  inDoubt: boolean;

  constructor(
    readonly code: Code, text: string, inDoubt = false, readonly pauseMs = 0,
    private readonly reason = "", // the server's, as its trailers name it
  ) {
    super(text);
    this.isFinal = FINAL.has(code) || reason === "STANDBY";
    this.inDoubt = inDoubt && !this.isFinal;
  }

  /** A new connection would only add to the server's load. */
  isBusy(): boolean {
    return this.code === Code.RESOURCE_EXHAUSTED || this.pauseMs > 0;
  }

  notDone(): NotDone {
    const { reason, message } = this;
    if (reason === "ENDED" || reason === "IDLE") return new Ended(message, reason === "IDLE");
    return new (reason === "STANDBY" ? Standby : FINAL.get(this.code) ?? Unavailable)(message);
  }
}

/** For a catch clause: any other error is thrown on. */
export function asFailure(error: unknown): Failure {
  if (error instanceof Failure) return error;
  throw error;
}

export function encode<Request>(method: Method<Request, unknown>, request: Request): Buffer {
  const message = method.requestSerialize(request);
  if (message.length <= MESSAGE_BYTES_MAX) return message;
  throw new Failure(Code.INVALID_ARGUMENT, "the request has more than 10 MiB; split it");
}

export async function within<T>(
  timeoutMs: number, work: Promise<T>, address: string, remark = "",
): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const expiry = new Promise<never>((_, reject) => {
    timer = setTimeout(() => {
      reject(new Failure(Code.DEADLINE_EXCEEDED, `${address}: no answer came in time${remark}`));
    }, timerMs(timeoutMs));
  });
  try {
    return await Promise.race([work, expiry]);
  } finally {
    clearTimeout(timer);
  }
}

function asIs(message: Buffer): Buffer {
  return message;
}

/** Hangs up on a server that is revoked, now or later. Throws if it is now. */
function watchRevocations(socket: Socket, revocations: Revocations): void {
  let isRevoked: () => boolean;
  try {
    isRevoked = revocations.judge((socket as TLSSocket).getPeerCertificate(true));
    if (isRevoked()) throw new Error(REVOKED);
  } catch (error) {
    socket.destroy();
    throw error;
  }
  const timer = setInterval(() => {
    if (isRevoked()) socket.destroy(new Error(REVOKED));
  }, REVOCATIONS_MS).unref();
  socket.once("close", () => clearInterval(timer));
}

/**
 * Judges the server before grpc-js sends anything. It also bounds the handshake: grpc-js never ends
 * one with a frozen server, whose socket would keep Node running.
 */
function guardHandshakes(credentials: grpc.ChannelCredentials, revocations: Revocations): void {
  const create = credentials._createSecureConnector.bind(credentials);
  credentials._createSecureConnector = (...target) => {
    const connector = create(...target);
    const shake = connector.connect.bind(connector);
    connector.connect = async (socket) => {
      const giveUp = (): unknown => socket.destroy(new Error("the TLS handshake took too long"));
      const timer = setTimeout(giveUp, HANDSHAKE_MS).unref();
      const secured = await shake(socket.unref()).finally(() => clearTimeout(timer));
      watchRevocations(secured.socket, revocations);
      return secured;
    };
    return connector;
  };
}

function connect(address: string, tls?: Tls): grpc.Client {
  if (!tls) return new grpc.Client(address, grpc.credentials.createInsecure(), OPTIONS);
  const host = address.replace(/^\[|\]?:\d+$/g, "");
  const credentials = grpc.credentials.createFromSecureContext(tls.context, {
    checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
  });
  guardHandshakes(credentials, tls.revocations);
  // Node objects to an IP address as the name in a handshake. The certificate must still have it.
  const name = isIP(host) ? { "grpc.ssl_target_name_override": "flotilla" } : {};
  return new grpc.Client(address, credentials, { ...OPTIONS, ...name });
}

interface Connection {
  client: grpc.Client;
  streams: number;
}

interface Subchannel {
  transport?: { session?: { remoteSettings?: { maxConcurrentStreams?: number } } };
}

interface Channel {
  internalChannel?: { subchannelPool?: { pool?: Record<string, { subchannel?: Subchannel }[]> } };
}

/** grpc-js queues calls beyond the server's limit in silence, and has no public way to read it. */
function streamsMaxOf(client: grpc.Client): number {
  const pool = (client.getChannel() as Channel).internalChannel?.subchannelPool?.pool ?? {};
  const sessions = Object.values(pool).flat().map((each) => each.subchannel?.transport?.session);
  return sessions.find(Boolean)?.remoteSettings?.maxConcurrentStreams ?? STREAMS_ASSUMED;
}

/** It opens spare connections while all streams of the first one are taken. */
export class Link {
  rejected = false;
  readonly openedAt = performance.now();
  private closed = false;
  private onDrained?: () => void;
  #token: string; // as all that can hold it, this is hidden from console.log
  private streamsMax?: number; // of each connection; known from the first answer on
  readonly #tls?: Tls;
  readonly #client: grpc.Client; // of the first connection
  readonly #connections: Connection[];
  readonly #calls = new Set<grpc.Call>(); // closing the channel would leave them open

  constructor(
    readonly address: string, tls: Tls | undefined, token: string,
    private readonly clientName: string,
  ) {
    this.#token = token;
    this.#tls = tls;
    this.#client = connect(address, tls);
    this.#connections = [{ client: this.#client, streams: 0 }];
  }

  set token(token: string) {
    this.#token = token;
  }

  /** False after a GOAWAY too, while the calls under way go on. */
  isConnected(): boolean {
    return this.#client.getChannel().getConnectivityState(false) === grpc.connectivityState.READY;
  }

  isUsable(): boolean {
    return !this.rejected && this.isConnected();
  }

  failure(code: Code, text: string, trailers?: grpc.Metadata): Failure {
    const stated = trailers?.get("flotilla-reason")[0];
    const status = stated ? undefined : HTTP_STATUS.exec(text)?.[1];
    if (status) { // a proxy's word says nothing about the call, whatever code grpc-js has guessed
      code = Code.UNAVAILABLE;
      text = `a proxy answered with HTTP status ${status}; see docs/proxies.md`;
    } else if (text === RESET) {
      text = "the stream was reset, as a proxy does at its limits; see docs/proxies.md";
    }
    this.rejected ||= code === Code.UNAUTHENTICATED;
    const reason = String(stated ?? "");
    const pauseUs = String(trailers?.get("flotilla-retry-after-us")[0]);
    const pauseMs = /^\d+$/.test(pauseUs) ? Number(pauseUs) / 1000 : 0;
    return new Failure(code, `${this.address}: ${text}`, reason !== "NOT_WRITTEN", pauseMs, reason);
  }

  call<Request, Answer>(
    method: Method<Request, Answer>, request: Request, timeoutMs: number, owner?: Owner,
  ): Promise<Answer> {
    return new Promise((resolve, reject) => {
      let hasEnded = false;
      const call = this.start((client) => client.makeUnaryRequest(
        method.path, asIs, method.responseDeserialize, encode(method, request),
        this.metadata(method.headers), { deadline: Date.now() + timeoutMs },
        (error, answer) => {
          hasEnded = true;
          if (error) reject(this.failure(error.code, error.details, error.metadata));
          else resolve(promised(answer));
        },
      ));
      owner?.onEnd(() => {
        if (!hasEnded) call.cancel();
      });
    });
  }

  open<Answer>(
    method: Method<never, Answer>, headers: Record<string, string> = {},
  ): Stream<Answer> {
    const metadata = this.metadata(headers);
    return new Stream(this, this.start((client) => client.makeBidiStreamRequest(
      method.path, asIs, method.responseDeserialize, metadata)));
  }

  close(): void {
    this.closed = true;
    for (const call of this.#calls) call.cancel();
    for (const { client } of this.#connections) client.close();
  }

  /** Closes it when its calls have ended. */
  drain(onDrained: () => void): void {
    this.onDrained = onDrained;
    this.closeIfDrained();
  }

  private closeIfDrained(): void {
    if (!this.onDrained || this.#calls.size > 0) return;
    setImmediate(() => { // a caller may have got this link, and not used it yet
      if (this.#calls.size > 0 || this.closed) return;
      this.close();
      this.onDrained?.();
    });
  }

  private metadata(headers: Record<string, string> = {}): grpc.Metadata {
    const metadata = new grpc.Metadata();
    for (const [key, value] of Object.entries(headers)) metadata.set(key, value);
    metadata.set("flotilla-client-name", this.clientName);
    if (this.#token) metadata.set("authorization", `Bearer ${this.#token}`);
    return metadata;
  }

  /** If there can be none, the call waits at the connection that has the fewest. */
  private connectionWithRoom(): Connection {
    const all = this.#connections;
    const streamsMax = this.streamsMax ?? STREAMS_ASSUMED;
    if (all[0].streams < streamsMax) return all[0];
    const best = all.reduce((one, other) => (other.streams < one.streams ? other : one));
    if (best.streams < streamsMax || all.length === CONNECTIONS_MAX) return best;
    const spare = { client: connect(this.address, this.#tls), streams: 0 };
    all.push(spare);
    return spare;
  }

  private start<Call extends grpc.Call>(make: (client: grpc.Client) => Call): Call {
    if (this.closed) throw new Failure(Code.UNAVAILABLE, `${this.address}: it was disconnected`);
    const connection = this.connectionWithRoom();
    const call = make(connection.client);
    connection.streams++;
    this.#calls.add(call);
    call.once("status", () => {
      this.streamsMax ??= streamsMaxOf(this.#client);
      connection.streams--;
      this.#calls.delete(call);
      this.closeIfDrained();
    });
    return call;
  }
}

export class Stream<Answer> {
  private ended?: Failure;
  private wake?: () => void;
  readonly #call: grpc.ClientDuplexStream<Buffer, Answer>;

  constructor(readonly link: Link, call: grpc.ClientDuplexStream<Buffer, Answer>) {
    this.#call = call;
    const end = ({ code, details, metadata }: grpc.StatusObject): void => {
      this.ended ??= link.failure(
        code || Code.UNAVAILABLE, details || "the stream has ended", metadata);
      this.wake?.();
    };
    call.on("readable", () => this.wake?.()).on("status", end);
    call.on("error", (error) => end(error as grpc.ServiceError));
  }

  /** The server's headers come before its first answer, or never. */
  onHeaders(take: (headers: Partial<Record<string, string | Buffer>>) => void): void {
    this.#call.once("metadata", (metadata: grpc.Metadata) => take(metadata.getMap()));
  }

  /** If the stream has ended, `receive` tells why, and `sent` may never be called. */
  send(message: Buffer, sent?: () => void): void {
    this.#call.write(message, sent);
  }

  sendLast(message: Buffer): void {
    this.#call.end(message);
  }

  /** For one caller at a time. */
  async receive(): Promise<Answer> {
    for (;;) {
      const answer = this.#call.read() as Answer | null;
      if (answer) return answer;
      if (this.ended) throw this.ended;
      await new Promise<void>((resolve) => (this.wake = resolve));
    }
  }

  close(): void {
    this.#call.cancel();
  }
}
