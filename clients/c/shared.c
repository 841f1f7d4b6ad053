/* What only libflotilla.so has. The program `flotilla` owns its standard error; a library does not.
 */
#include "base/log.h"

__attribute__((constructor)) static void be_silent_until_asked(void) {
    log_set_level(LOG_NONE);
}
