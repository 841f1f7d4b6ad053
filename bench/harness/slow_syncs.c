/* A cloud's disk for LD_PRELOAD (slow_syncs.py): each sync takes DELAY_NS longer, unless the file
 * FAST_FILE exists. */
#include <errno.h>
#include <stdbool.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define DELAY_NS 1000000L
#ifndef FAST_FILE
#define FAST_FILE "/nonexistent"
#endif

static int sync_slowly(long call, int file) {
    struct timespec left = {.tv_nsec = DELAY_NS};
    const bool is_slow = access(FAST_FILE, F_OK) != 0;
    while (is_slow && nanosleep(&left, &left) != 0 && errno == EINTR) {
    }
    return (int)syscall(call, file);
}

/* The names are given to the assembler, because the headers declare them with other parameters. */
int slow_fsync(int file) __asm__("fsync");
int slow_fdatasync(int file) __asm__("fdatasync");

int slow_fsync(int file) {
    return sync_slowly(SYS_fsync, file);
}

int slow_fdatasync(int file) {
    return sync_slowly(SYS_fdatasync, file);
}
