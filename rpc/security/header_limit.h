/* Bounds the decoded size of the headers that an HTTP/2 client sends, before the core decodes them.
 *
 * In HPACK one byte repeats a field of 4 KiB, and the core copies it outside its memory quota. Its
 * own limit starts anew with each CONTINUATION frame, and only once the client has acknowledged it.
 * So 28 KB on a connection would hold 94 MB.
 *
 * This follows the frames (RFC 9113, 4.1) and the lengths of the fields (RFC 7541, 6). It stores no
 * text. A Huffman string counts as long as it is sent, which is at least 5/8 of its decoded length.
 * Whatever else is wrong with the bytes is left to the core.
 *
 * Threads: one at a time. */
#ifndef FLOTILLA_RPC_SECURITY_HEADER_LIMIT_H
#define FLOTILLA_RPC_SECURITY_HEADER_LIMIT_H

#include "base/slice.h"

#define HEADER_LIMIT_BYTES 16384u /* of one block; twice what the core announces */

struct header_limit;

/* For one connection, from its first byte. The caller frees it. */
struct header_limit *header_limit_new(void);
void header_limit_free(struct header_limit *limit); /* NULL is fine */

/* Takes the client's next bytes, cut anywhere. Returns how many header blocks begin in them.
 * -1, from then on: a block is too large, has too many frames or ends within a field; a GOAWAY is
 * too long; or more calls begin than the server's settings allow, before they are acknowledged. */
int header_limit_scan(struct header_limit *limit, struct slice bytes);

#endif
