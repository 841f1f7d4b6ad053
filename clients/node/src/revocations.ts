// The certificates that ca.crl revokes (RFC 5280).
//
// OpenSSL's own check would refuse every server whose authority has no list, or an outdated one,
// and Node cannot parse a list otherwise. The file is trusted as ca.crt is, so no signature counts.
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import type { DetailedPeerCertificate } from "node:tls";

import { Invalid } from "./errors";

const [INTEGER, TELETEX, BMP, SEQUENCE, VERSION] = [0x02, 0x14, 0x1e, 0x30, 0xa0];
const LISTS = /-----BEGIN X509 CRL-----([^-]*)-----END /g;
const CERTIFICATES = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

interface Element {
  tag: number;
  contents: Buffer;
}

function elementsOf(der: Buffer): Element[] {
  const elements = [];
  for (let at = 0; at < der.length;) {
    const [tag, first] = [der[at], der.readUInt8(at + 1)];
    const digits = first & 0x80 ? first & 0x7f : 0;
    const size = first & 0x80 ? der.readUIntBE(at + 2, digits) : first;
    at += 2 + digits + size;
    if (at > der.length) throw new RangeError("an element is cut off");
    elements.push({ tag, contents: der.subarray(at - size, at) });
  }
  return elements;
}

function contentsOf(element: Element | undefined, tag = element?.tag): Buffer {
  if (!element || element.tag !== tag) throw new RangeError("an element is missing");
  return element.contents;
}

function fieldsOf(sequence: Element | undefined): Element[] {
  return elementsOf(contentsOf(sequence, SEQUENCE));
}

/** Those of a certificate or a list, without the optional version. */
function signedFields(der: Buffer, versionTag: number): Element[] {
  const fields = fieldsOf(fieldsOf(elementsOf(der).at(0)).at(0));
  return fields.at(0)?.tag === versionTag ? fields.slice(1) : fields;
}

function textOf(element: Element | undefined): string {
  const bytes = contentsOf(element);
  if (element?.tag === BMP) return Buffer.from(bytes).swap16().toString("utf16le");
  return bytes.toString(element?.tag === TELETEX ? "latin1" : "utf8");
}

/** In a canonical form, since a list and a certificate may encode one name differently. */
function nameOf(sequence: Element | undefined): string {
  const attributes = fieldsOf(sequence).flatMap((group) => elementsOf(group.contents));
  return JSON.stringify(attributes.map(fieldsOf).map(([kind, value]) => [
    contentsOf(kind).toString("hex"), textOf(value).trim().toLowerCase().replace(/\s+/g, " "),
  ]));
}

function idOf(issuer: string, serial: Element | undefined): string {
  return issuer + contentsOf(serial, INTEGER).toString("hex");
}

/** The ids of the revoked certificates. Throws RangeError. */
export function parseLists(pem: string): Set<string> {
  const lists = [...pem.matchAll(LISTS)];
  if (pem && (lists.length === 0 || lists.length !== pem.split("-----BEGIN").length - 1)) {
    throw new RangeError("it must hold revocation lists in PEM");
  }
  return new Set(lists.flatMap(([, text]) => {
    const [, issuer, ...rest] = signedFields(Buffer.from(text, "base64"), INTEGER);
    const name = nameOf(issuer);
    const entries = rest.filter(({ tag }) => tag === SEQUENCE).flatMap(fieldsOf);
    return entries.map((entry) => idOf(name, fieldsOf(entry).at(0)));
  }));
}

function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/**
 * The ids of a server's certificate and its authorities, or undefined if they do not lead to
 * ca.crt. Node links the certificates by their names alone, so a server could show a stand-in for
 * an authority that is revoked.
 */
function chainOf(server: DetailedPeerCertificate, ca: string): string[] | undefined {
  const shown = new Set([server]);
  for (const each of shown) shown.add(each.issuerCertificate ?? each);
  const authorities = (ca.match(CERTIFICATES) ?? []).map((pem) => new X509Certificate(pem));
  const [own, ...others] = [...shown].map(({ raw }) => new X509Certificate(raw));
  const candidates = [...authorities, ...others];
  const chain = new Set([own]);
  for (const each of chain) chain.add(candidates.find((one) => isIssuedBy(each, one)) ?? each);
  if (!authorities.some((each) => chain.has(each))) return undefined;
  return [...chain].map(({ raw }) => {
    const [serial, , issuer] = signedFields(raw, VERSION);
    return idOf(nameOf(issuer), serial);
  });
}

export class Revocations {
  private pem = "";
  private revoked = new Set<string>();

  /** Throws Invalid unless the file is missing, or can be read. `ca` is the text of ca.crt. */
  constructor(private readonly path: string, private readonly ca: string) {
    const problem = this.read();
    if (problem) throw new Invalid(`${path} is unreadable: ${problem.message}`);
  }

  /**
   * Returns a function that tells whether the server is revoked, by the file as it is then. While
   * that is unreadable, as when it is half copied, the last lists hold, and no new link is made.
   */
  judge(server: DetailedPeerCertificate): () => boolean {
    const chain = chainOf(server, this.ca);
    return () => {
      this.read();
      return chain ? chain.some((id) => this.revoked.has(id)) : this.revoked.size > 0;
    };
  }

  /** Returns what is wrong with the file. */
  private read(): Error | undefined {
    try {
      const pem = readFileSync(this.path, "latin1");
      if (pem !== this.pem) [this.pem, this.revoked] = [pem, parseLists(pem)];
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") return error as Error;
    }
    return undefined;
  }
}
