/* LD_PRELOAD: measures how long a process holds each of its mutexes, and RocksDB's write queue.
 *
 * Times are the holder's processor time, so a holder that is preempted counts for no more than one
 * that is not. Only a sync inside the write queue counts by the wall clock, since writers wait for
 * the disk then. The totals lie in the file $HELD_TIMES_PREFIX.PID, which held_times.py reads.
 *
 * The write queue is seen only where RocksDB is a shared library. */
#include <dlfcn.h>
#include <execinfo.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

/* Reading the processor clock is a system call, which costs more than most holds. */
#define SAMPLE_ONE_IN 16U
/* A shorter hold cannot have been preempted, so the wall clock is right. */
#define UNINTERRUPTED_NS 1500U
#define MUTEXES_MAX 16384U
#define FRAMES 6
#define NESTED_MAX 16U
#define CALIBRATIONS 1000

struct mutex_totals {
    _Atomic uint64_t address, takes, held_ns;
    void *frames[FRAMES]; /* of its first sample */
};

struct totals {
    _Atomic uint64_t lost_samples; /* `mutexes` was full */
    _Atomic uint64_t writes, groups, log_ns, memtables_ns, sync_ns;
    struct mutex_totals mutexes[MUTEXES_MAX];
};

struct sample {
    const void *mutex;
    uint64_t processor_ns, wall_ns;
};

static struct totals *totals; /* NULL until the library has started */
static uint64_t clock_cost_ns;
static _Atomic uint64_t longest_insert_ns; /* in the group that has the write queue */

/* Another model would call malloc, which takes mutexes. */
static _Thread_local struct {
    uint64_t random;
    struct sample samples[NESTED_MAX];
    unsigned sample_count;
    bool recording;
    bool in_queue;
    uint64_t step_began_ns;
} self __attribute__((tls_model("initial-exec")));

#define NEXT(function, symbol)                 \
    static __typeof__(function) *_Atomic next; \
    if (!next) next = (__typeof__(function) *)dlsym(RTLD_NEXT, symbol)

static uint64_t read_ns(clockid_t clock) {
    struct timespec now;
    if (clock_gettime(clock, &now) != 0) abort();
    return (uint64_t)now.tv_sec * 1000000000U + (uint64_t)now.tv_nsec;
}

static uint64_t least_clock_cost_ns(void) {
    uint64_t least = UINT64_MAX;
    for (int i = 0; i < CALIBRATIONS; i++) {
        uint64_t began = read_ns(CLOCK_MONOTONIC);
        uint64_t took = read_ns(CLOCK_MONOTONIC) - began;
        if (took < least) least = took;
    }
    return least;
}

__attribute__((constructor)) static void start(void) {
    const char *prefix = getenv("HELD_TIMES_PREFIX");
    char path[PATH_MAX];
    if (!prefix || snprintf(path, sizeof(path), "%s.%d", prefix, getpid()) >= PATH_MAX) abort();
    int fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0 || ftruncate(fd, sizeof(*totals)) != 0) abort();
    void *file = mmap(NULL, sizeof(*totals), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (file == MAP_FAILED || close(fd) != 0) abort();
    void *frame;
    (void)backtrace(&frame, 1); /* Its first call loads a library, which no holder should do. */
    clock_cost_ns = least_clock_cost_ns();
    totals = file;
}

/* ---- mutexes ---- */

static bool is_sampled(void) {
    if (!totals || self.recording || self.sample_count == NESTED_MAX) return false;
    self.random = self.random * 6364136223846793005U + 1442695040888963407U;
    return (self.random >> 40) % SAMPLE_ONE_IN == 0;
}

static void begin_hold(const void *mutex) {
    if (!is_sampled()) return;
    struct sample *sample = &self.samples[self.sample_count++];
    sample->mutex = mutex;
    sample->processor_ns = read_ns(CLOCK_THREAD_CPUTIME_ID);
    sample->wall_ns = read_ns(CLOCK_MONOTONIC);
}

/* NULL: there is no room for it. */
static struct mutex_totals *totals_of(const void *mutex) {
    uint64_t address = (uintptr_t)mutex, hash = address * 0x9e3779b97f4a7c15U >> 32;
    for (unsigned step = 0; step < MUTEXES_MAX; step++) {
        struct mutex_totals *slot = &totals->mutexes[(hash + step) % MUTEXES_MAX];
        uint64_t owner = 0;
        if (atomic_compare_exchange_strong(&slot->address, &owner, address)) {
            self.recording = true;
            (void)backtrace(slot->frames, FRAMES); /* The frames that it lacks stay NULL. */
            self.recording = false;
            return slot;
        }
        if (owner == address) return slot;
    }
    return NULL;
}

static void record(const struct sample *sample) {
    uint64_t held_ns = read_ns(CLOCK_MONOTONIC) - sample->wall_ns;
    if (held_ns > UNINTERRUPTED_NS) {
        uint64_t processor_ns = read_ns(CLOCK_THREAD_CPUTIME_ID) - sample->processor_ns;
        if (processor_ns < held_ns) held_ns = processor_ns;
    }
    held_ns = held_ns > clock_cost_ns ? held_ns - clock_cost_ns : 0;
    struct mutex_totals *slot = totals_of(sample->mutex);
    if (!slot) {
        if (totals) totals->lost_samples++;
        return;
    }
    slot->takes += SAMPLE_ONE_IN;
    slot->held_ns += SAMPLE_ONE_IN * held_ns;
}

static void end_hold(const void *mutex) {
    for (unsigned i = 0; i < self.sample_count; i++) {
        if (self.samples[i].mutex != mutex) continue;
        const struct sample sample = self.samples[i];
        self.samples[i] = self.samples[--self.sample_count];
        record(&sample);
        return;
    }
}

int pthread_mutex_lock(pthread_mutex_t *mutex) {
    NEXT(pthread_mutex_lock, "pthread_mutex_lock");
    int error = next(mutex);
    if (error == 0) begin_hold(mutex);
    return error;
}

int pthread_mutex_trylock(pthread_mutex_t *mutex) {
    NEXT(pthread_mutex_trylock, "pthread_mutex_trylock");
    int error = next(mutex);
    if (error == 0) begin_hold(mutex);
    return error;
}

int pthread_mutex_unlock(pthread_mutex_t *mutex) {
    NEXT(pthread_mutex_unlock, "pthread_mutex_unlock");
    end_hold(mutex);
    return next(mutex);
}

int pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex) {
    NEXT(pthread_cond_wait, "pthread_cond_wait");
    end_hold(mutex);
    int error = next(cond, mutex);
    begin_hold(mutex);
    return error;
}

int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                           const struct timespec *abstime) {
    NEXT(pthread_cond_timedwait, "pthread_cond_timedwait");
    end_hold(mutex);
    int error = next(cond, mutex, abstime);
    begin_hold(mutex);
    return error;
}

/* ---- RocksDB's write queue ----
 * One group of writers has the queue at a time. Its leader appends all their batches to the log.
 * Then each inserts its own batch into the memtables, and the group waits for the slowest. */

#define JOIN "_ZN7rocksdb11WriteThread14JoinBatchGroupEPNS0_6WriterE"
#define INSERTED "_ZN7rocksdb11WriteThread30CompleteParallelMemTableWriterEPNS0_6WriterE"
#define LEAVE "_ZN7rocksdb11WriteThread22ExitAsBatchGroupLeaderERNS0_10WriteGroupERNS_6StatusE"

void join_queue(void *queue, void *writer) __asm__(JOIN);
bool finish_insert(void *queue, void *writer) __asm__(INSERTED);
void leave_queue(void *queue, void *group, void *status) __asm__(LEAVE);

static uint64_t end_step(void) {
    uint64_t began_ns = self.step_began_ns;
    self.step_began_ns = read_ns(CLOCK_THREAD_CPUTIME_ID);
    return self.step_began_ns - began_ns;
}

static void end_insert(void) {
    if (!self.in_queue) return;
    self.in_queue = false;
    uint64_t took_ns = end_step(), longest_ns = longest_insert_ns;
    while (took_ns > longest_ns &&
           !atomic_compare_exchange_weak(&longest_insert_ns, &longest_ns, took_ns)) {
    }
}

/* It returns when the writer's group has the queue. */
void join_queue(void *queue, void *writer) {
    NEXT(join_queue, JOIN);
    next(queue, writer);
    totals->writes++;
    self.in_queue = true;
    self.step_began_ns = read_ns(CLOCK_THREAD_CPUTIME_ID);
}

ssize_t write(int fd, const void *buf, size_t n) {
    NEXT(write, "write");
    ssize_t written = next(fd, buf, n);
    if (self.in_queue) totals->log_ns += end_step();
    return written;
}

int fdatasync(int fildes) {
    NEXT(fdatasync, "fdatasync");
    if (!self.in_queue) return next(fildes);
    totals->log_ns += end_step();
    uint64_t began_ns = read_ns(CLOCK_MONOTONIC);
    int result = next(fildes);
    totals->sync_ns += read_ns(CLOCK_MONOTONIC) - began_ns;
    (void)end_step(); /* The wall clock has counted that time. */
    return result;
}

bool finish_insert(void *queue, void *writer) {
    NEXT(finish_insert, INSERTED);
    end_insert();
    return next(queue, writer);
}

/* The last writer of a group calls it. */
void leave_queue(void *queue, void *group, void *status) {
    NEXT(leave_queue, LEAVE);
    end_insert();
    totals->groups++;
    totals->memtables_ns += atomic_exchange(&longest_insert_ns, 0);
    next(queue, group, status);
}
