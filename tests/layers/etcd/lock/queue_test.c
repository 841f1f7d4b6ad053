/* When a contender is answered, and when it withdraws its key. */
#include <criterion/criterion.h>

#include "layers/etcd/lock/lock.h"
#include "tests/layers/etcd/kv/mock.h"

static struct mock mock;
static struct etcd_lock_lines lines;
static struct etcd_lock_call *call;

static void set_up(void) {
    static Etcdserverpb__LockRequest request = ETCDSERVERPB__LOCK_REQUEST__INIT;
    request.name = BYTES("m");
    request.lease = 0xb;
    mock_init(&mock);
    call = etcd_lock_open(&mock.call.caller, &lines, ETCD_LOCK, &request.base);
}

static void tear_down(void) {
    etcd_lock_close(call);
    mock_done(&mock);
}

TestSuite(etcd_lock, .init = set_up, .fini = tear_down);

/* Closes the call. Only its withdrawal reaches the mock's router. */
static bool withdraws(void) {
    struct router_view view;
    etcd_lock_close(call);
    call = NULL;
    router_view(mock.call.caller.router, &view);
    return view.outstanding > 0;
}

static void enter_at(int64_t revision) {
    mock_answer_write(&mock, TXN_DONE, revision);
    mock_answer_read(&mock, "m/b", revision);
}

Test(etcd_lock, the_head_is_answered_and_keeps_its_key) {
    enter_at(7);
    cr_assert_eq(mock.request.at, etcd_revision_to_ts(MOCK_NOW));
    mock_answer_read(&mock, "m/a", 8);
    cr_assert(mock.replies == 1 && mock.ends == 1 && !withdraws());
}

Test(etcd_lock, a_waiter_that_gives_up_withdraws) {
    enter_at(7);
    mock_answer_read(&mock, "m/c", 6);
    cr_assert(mock.replies == 0 && mock.ends == 0 && withdraws());
}

Test(etcd_lock, an_entry_that_commits_after_the_close_is_withdrawn) {
    cr_assert(!withdraws());
    mock_answer_write(&mock, TXN_DONE, 7);
    cr_assert(withdraws() && mock.ends == 0 && !mock.done);
}

Test(etcd_lock, a_denied_contender_deletes_nothing) {
    mock_answer(&mock, (struct router_reply){.code = ROUTER_DENIED});
    cr_assert(mock.failure == ROUTER_DENIED && !withdraws());
}

Test(etcd_lock, a_lost_key_ends_the_call) {
    mock_answer_write(&mock, TXN_DONE, 7);
    mock_answer_read(&mock, "m/b", 0);
    cr_assert_str_eq(buf_text(&mock.text), "mutex: session is expired");
}

/* That call takes itself for the key's only user, and would withdraw it from under the holder. */
Test(etcd_lock, a_key_that_another_call_created_anew_is_not_taken) {
    mock_answer_write(&mock, TXN_DONE, 7);
    mock_answer_read(&mock, "m/b", 9);
    cr_assert_str_eq(buf_text(&mock.text), "mutex: session is expired");
}
