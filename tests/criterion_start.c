/* Shortens the start of a test's process. Linked into every Criterion program.
 *
 * Criterion initialises libgit2 in the process of each test, and libgit2 parses all certificates
 * of the system then: a third of the time of most tests. Criterion needs it only for the
 * differences that the assertions of <criterion/new/assert.h> print, and no test uses those. */

int git_libgit2_init(void);
int git_libgit2_shutdown(void);

/* Both return how many initialisations are in force. */
int git_libgit2_init(void) {
    return 1;
}

int git_libgit2_shutdown(void) {
    return 0;
}
