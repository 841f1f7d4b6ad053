/* Deleting a span from a client. It blocks. Threads: the client's. */
#ifndef FLOTILLA_LIBRARY_SPAN_DELETE_H
#define FLOTILLA_LIBRARY_SPAN_DELETE_H

#include "clients/c/question_caller.h"
#include "router/span_delete.h"

/* Initialises the deletion, which the caller ends, and goes on until it is finished or a request
 * fails. `timeout_us` is for each request. After a failure, `why` has the reason. */
enum router_code library_delete_span(struct library_question_caller *caller,
                                     struct router_span_delete_config config, uint64_t timeout_us,
                                     struct buf *why, struct router_span_delete *ret_deletion);

#endif
