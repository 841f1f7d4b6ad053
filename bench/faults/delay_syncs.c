/* Runs a program whose syncs can be made slow from outside (machines.py):
 *
 *   delay_syncs DELAY_FILE COUNT_FILE PROGRAM [ARGUMENT...]
 *
 * Each sync waits as many milliseconds as DELAY_FILE has bytes, and then appends a byte to
 * COUNT_FILE. The kernel reports the calls to a child process, so this also reaches Go programs,
 * which a preloaded library does not. No other system call is slowed. Needs Linux 5.5. */
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* More threads than this do not sync at once in a server. */
#define WAITING_SYNCS_MAX 16

struct disk {
    int listener, delay_file, count_file;
};

static int checked(long result, const char *what) {
    if (result >= 0) return (int)result;
    perror(what);
    exit(1);
}

static int listen_to_syncs(void) {
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    };
    struct sock_fprog filter = {.len = sizeof(steps) / sizeof(steps[0]), .filter = steps};
    checked(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "delay_syncs: prctl");
    return checked(
        syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter),
        "delay_syncs: seccomp");
}

/* ENOENT means that a signal has interrupted the call. It is reported again if it is restarted. */
static void *serve(void *ctx) {
    const struct disk *disk = ctx;
    for (;;) {
        struct seccomp_notif call = {0};
        int received = ioctl(disk->listener, SECCOMP_IOCTL_NOTIF_RECV, &call);
        if (received < 0 && (errno == ENOENT || errno == EINTR)) continue;
        checked(received, "delay_syncs: receive");
        struct stat delay;
        checked(fstat(disk->delay_file, &delay), "delay_syncs: fstat");
        if (delay.st_size > 0) {
            checked(usleep((useconds_t)delay.st_size * 1000), "delay_syncs: usleep");
            checked(write(disk->count_file, ".", 1), "delay_syncs: write");
        }
        struct seccomp_notif_resp reply = {.id = call.id,
                                           .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
        int sent = ioctl(disk->listener, SECCOMP_IOCTL_NOTIF_SEND, &reply);
        if (sent < 0 && errno != ENOENT) checked(sent, "delay_syncs: send");
    }
    return NULL;
}

int main(int count, char **words) {
    if (count < 4) {
        (void)fputs("usage: delay_syncs DELAY_FILE COUNT_FILE PROGRAM [ARGUMENT...]\n", stderr);
        return 2;
    }
    struct disk disk = {
        .listener = listen_to_syncs(),
        .delay_file = checked(open(words[1], O_RDONLY | O_CLOEXEC), words[1]),
        .count_file = checked(open(words[2], O_WRONLY | O_APPEND | O_CLOEXEC), words[2]),
    };
    /* The program keeps this process, so that its caller can signal it and wait for it. */
    pid_t program = getpid();
    if (checked(fork(), "delay_syncs: fork") > 0) checked(execvp(words[3], words + 3), words[3]);
    checked(prctl(PR_SET_PDEATHSIG, SIGKILL), "delay_syncs: prctl");
    if (getppid() != program) return 0;
    for (int i = 1; i < WAITING_SYNCS_MAX; i++) {
        pthread_t thread;
        errno = pthread_create(&thread, NULL, serve, &disk);
        checked(-errno, "delay_syncs: pthread_create");
    }
    serve(&disk);
    return 0;
}
