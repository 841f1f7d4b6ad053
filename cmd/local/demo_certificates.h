/* The certificates of a cluster on this machine, under its root: ca/, and certs/NAME for placement,
 * router, node1 ... and the user root. */
#ifndef FLOTILLA_CMD_DEMO_CERTIFICATES_H
#define FLOTILLA_CMD_DEMO_CERTIFICATES_H

#include "base/slice.h"
#include "base/status.h"

#define DEMO_CA_DIR "ca"
#define DEMO_CERTS_DIR "certs"

/* Makes the authority unless it is there, and all certificates anew. Errors as in
 * rpc/security/tls/authority.h. */
enum status demo_certificates_make(const char *root, uint32_t nodes, struct buf *error) MUST_CHECK;

#endif
