// Connecting to one address: TLS, the login, and a new link whenever the last one has broken.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext } from "node:tls";

import { Invalid } from "./errors";
import { Joiner } from "./joiner";
import { asFailure, Code, Failure, Link, within, type Tls } from "./link";
import { Pipe, type Hints } from "./pipe";
import { Revocations } from "./revocations";
import { AUTH, HEALTH } from "./wire";

const CONNECT_MS = 3000;
const LOGIN_MS = 10_000; // it may wait in line for the check of its password
// A failure gives up a connection only at this age, which doubles while failures go on. So a range
// without a leader does not cost a connection for each call.
const AGE_MS_MIN = 1000;
const AGE_MS_MAX = 8000;
const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;

export interface Identity {
  clientName: string;
  certsDir?: string;
  login?: { user: string; password: Buffer };
  /** All servers of a cluster accept it. */
  token: string;
  /** It needs no login, since it only asks for the cluster's role. */
  onlyAsks?: boolean;
}

/** Each connection reads the files again, so it has a renewed certificate. */
export function readTls({ certsDir, login }: Identity): Tls | undefined {
  if (!certsDir) return undefined;
  const names = login ? ["ca.crt"] : ["ca.crt", "tls.key", "tls.crt"];
  try {
    const [ca, key, cert] = names.map((name) => readFileSync(join(certsDir, name)));
    const revocations = new Revocations(join(certsDir, "ca.crl"), ca.toString());
    return { context: createSecureContext({ ca, key, cert }), revocations };
  } catch (error) {
    if (error instanceof Invalid) throw error;
    throw new Invalid("certsDir needs ca.crt, and without a user and password also tls.key and "
      + `tls.crt: ${(error as Error).message}`);
  }
}

async function greet(link: Link): Promise<void> {
  try {
    await link.call(HEALTH, {}, CONNECT_MS);
  } catch (error) {
    if (asFailure(error).code !== Code.UNIMPLEMENTED) throw error;
  }
}

async function logIn(link: Link, login: NonNullable<Identity["login"]>): Promise<string> {
  link.token = "";
  try {
    return (await link.call(AUTH.Login, login, LOGIN_MS)).token;
  } catch (error) {
    const { code, message } = asFailure(error);
    if (code === Code.UNAUTHENTICATED) throw new Failure(Code.PERMISSION_DENIED, message);
    throw new Failure(code, message, false, code === Code.RESOURCE_EXHAUSTED ? 1000 : 0);
  }
}

async function authenticate(link: Link, identity: Identity): Promise<void> {
  if (identity.onlyAsks) return;
  if (identity.token || !identity.login) {
    try {
      return await greet(link);
    } catch (error) {
      const { code, message } = asFailure(error);
      if (code !== Code.UNAUTHENTICATED) throw error;
      if (!identity.login) throw new Failure(Code.PERMISSION_DENIED, message);
    }
  }
  identity.token = link.token = await logIn(link, identity.login);
  await greet(link); // a rejection passes: the server has yet to hear of a new password
}

function tlsHint(failure: string, usesTls: boolean): string {
  if (!usesTls) {
    const hungUp = /Failed to connect|ECONNRESET|EPIPE/.test(failure);
    return hungUp ? "; if the server uses TLS, give certsDir" : "";
  }
  if (failure.includes("wrong version number")) {
    return "; the server does not use TLS, so give neither certsDir nor $FLOTILLA_CERTS_DIR";
  }
  const misnamed = failure.includes("does not match certificate");
  return misnamed ? "; use a name that the server's certificate got with --hosts" : "";
}

export class Server {
  readonly joiner = new Joiner((link) => (link === this.current ? this.pipe(link) : undefined));
  private current?: Link;
  private currentPipe?: Pipe;
  private connecting?: Promise<Link>;
  private earlier = ""; // why the last connection has failed, for a call that ends in the next
  private readonly draining = new Set<Link>();
  private ageMs = AGE_MS_MIN;
  readonly #identity: Identity; // hidden from console.log

  constructor(
    readonly address: string, identity: Identity, insecure: boolean, private readonly hints: Hints,
  ) {
    this.#identity = identity;
    const [, host, port] = /^([^/\s]+):(\d+)$/.exec(address) ?? [];
    if (!host || Number(port) < 1 || Number(port) > 65535) {
      throw new Invalid(`${JSON.stringify(address)} is not an address of the form HOST:PORT`);
    }
    if (!identity.certsDir && !insecure && !LOOPBACK.test(host)) {
      throw new Invalid(`${address} is not on loopback: give certsDir, or insecure: true`);
    }
  }

  /** A link that has answered. So a write to a server that is down is never in doubt. */
  link(timeoutMs: number): Link | Promise<Link> {
    if (!this.connecting && this.current?.isUsable()) return this.current;
    this.connecting ??= this.reconnect().finally(() => (this.connecting = undefined));
    return within(timeoutMs, this.connecting, this.address, this.earlier);
  }

  private async reconnect(): Promise<Link> {
    try {
      const link = await this.connect();
      this.earlier = "";
      return link;
    } catch (error) {
      if (error instanceof Failure) this.earlier = `; before that, ${error.message}`;
      throw error;
    }
  }

  pipe(link: Link): Pipe {
    if (link !== this.current) {
      throw new Failure(Code.UNAVAILABLE, `${this.address}: it was disconnected`);
    }
    if (this.currentPipe?.link !== link || this.currentPipe.broken) {
      this.currentPipe = new Pipe(link, this.hints);
    }
    return this.currentPipe;
  }

  /** Whether the server has asked its clients to go elsewhere. The connection is then given up. */
  sendsAway(): boolean {
    if (!this.currentPipe?.isSentAway()) return false;
    this.retire();
    return true;
  }

  /** Behind a balancer, only a new connection can reach another server. */
  passOver(failed: Link): void {
    const ageMs = performance.now() - failed.openedAt;
    if (failed !== this.current || ageMs < this.ageMs) return;
    this.ageMs = ageMs > 4 * AGE_MS_MAX ? AGE_MS_MIN : Math.min(2 * this.ageMs, AGE_MS_MAX);
    this.retire();
  }

  disconnect(): void {
    this.retire();
    for (const link of this.draining) link.close();
    this.draining.clear();
  }

  /** Later calls get a new connection. Those under way finish on the old one. */
  private retire(): void {
    const { current: link, currentPipe: pipe } = this;
    this.current = this.currentPipe = undefined;
    if (!link) return;
    this.draining.add(link);
    pipe?.drain();
    link.drain(() => this.draining.delete(link));
  }

  private async connect(): Promise<Link> {
    this.retire();
    try {
      const { token, clientName } = this.#identity;
      const link = new Link(this.address, readTls(this.#identity), token, clientName);
      this.current = link;
      await authenticate(link, this.#identity);
      link.rejected = false;
      return link;
    } catch (error) {
      this.retire();
      // The certificate's files may be in the middle of a renewal.
      if (error instanceof Invalid) throw new Failure(Code.UNAVAILABLE, error.message);
      const { code, message, pauseMs } = asFailure(error);
      const hint = tlsHint(message, Boolean(this.#identity.certsDir));
      throw new Failure(code, message.replace(/\. Resolution note: $/, "") + hint, false, pauseMs);
    }
  }
}
