/* What this process uses of the machine. Threads: any. */
#ifndef FLOTILLA_BASE_PROCESS_H
#define FLOTILLA_BASE_PROCESS_H

#include <stdint.h>

struct process_usage {
    uint64_t resident_bytes; /* 0: /proc does not tell */
    uint64_t processor_us;   /* since the start, user and system, of all threads */
};

struct process_usage process_usage(void);
/* Since the start, without what the page cache has answered. Zeroes if the kernel keeps no count.
 */
struct process_disk_usage {
    uint64_t read_bytes, written_bytes;
};
struct process_disk_usage process_disk_usage(void);
/* Processor time of the calling thread: unlike a clock's, it leaves out what others did meanwhile.
 */
uint64_t process_thread_us(void);
/* The same, plus the time that the thread has waited for a processor. It reads a file of /proc, and
 * is 0 if that does not tell. */
uint64_t process_thread_runnable_us(void);
/* Names the calling thread for top, perf and /proc/PID/task. Linux keeps 15 bytes of the name. */
void process_name_thread(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
