#include "base/control/features.h"

#define FEATURE_NAME(name, version, what) what,

enum status feature_check(enum feature feature, uint32_t cluster_version, struct buf *error) {
    static const char *const names[] = {FEATURES(FEATURE_NAME)};
    if (feature_is_on(feature, cluster_version)) return STATUS_OK;
    if (cluster_version == CLUSTER_VERSION_UNKNOWN) {
        buf_printf(error, "the cluster version is not known yet, because placement has not "
                          "answered; this attempt changed nothing, so try again");
        return STATUS_UNAVAILABLE;
    }
    buf_printf(error,
               "%s need cluster version %u, and this cluster has %u: upgrade all servers, then run "
               "`flotilla admin upgrade finalize`",
               names[feature], feature_version(feature), cluster_version);
    return STATUS_UNSUPPORTED;
}
