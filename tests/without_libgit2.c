/* Stands in for libgit2, so that the process of a test starts in a third of the time.
 *
 * Criterion starts a process for each test. With libgit2 each would load fifteen more libraries and
 * parse all certificates of the system. Criterion needs it only for the differences that the
 * assertions of <criterion/new/assert.h> print, and no test uses those. */

int git_libgit2_init(void);
int git_libgit2_shutdown(void);
int git_diff_buffers(void);

/* Both return how many initialisations are in force. */
int git_libgit2_init(void) {
    return 1;
}

int git_libgit2_shutdown(void) {
    return 0;
}

/* Fails, whatever its arguments are. */
int git_diff_buffers(void) {
    return -1;
}
