/* Simulations free memory and take it again all the time. Returning it to the kernel in between
 * would cost a fault for each page. */
#include <malloc.h>

/* If an option is refused, the program only takes longer. */
__attribute__((constructor)) static void keep_freed_memory(void) {
    (void)mallopt(M_TRIM_THRESHOLD, 1 << 30);
    (void)mallopt(M_MMAP_THRESHOLD, 32 << 20);
    (void)mallopt(M_TOP_PAD, 8 << 20);
    (void)mallopt(M_MXFAST, 0); /* else large requests gather what is free, again and again */
}
