/* The settings that AWS's tools take from the environment, or from a profile in their files. */
#ifndef FLOTILLA_BACKUP_IO_TARGET_S3_PROFILE_H
#define FLOTILLA_BACKUP_IO_TARGET_S3_PROFILE_H

#include "base/access/secret.h"

enum backup_s3_setting {
    BACKUP_S3_KEY_ID,
    BACKUP_S3_KEY,
    BACKUP_S3_TOKEN,
    BACKUP_S3_PROCESS,
    BACKUP_S3_IDENTITY_FILE,
    BACKUP_S3_ROLE,
    BACKUP_S3_SESSION_NAME,
    BACKUP_S3_ENDPOINT,
    BACKUP_S3_SERVICES, /* names a section whose endpoint for S3 replaces the one above */
    BACKUP_S3_REGION,
    BACKUP_S3_CA_FILE,
    BACKUP_S3_SETTING_COUNT
};

struct backup_s3_profile {
    struct secret values[BACKUP_S3_SETTING_COUNT];
    struct buf origin; /* for messages: "the environment" */
    bool may_change;   /* it came from files that can be read again */
    bool found;        /* a file has a line for it */
};

/* Fills a zeroed profile from `path`. If that is NULL, it uses the environment or else the default
 * files. INVALID with a sentence. The profile needs `done` either way. */
enum status backup_s3_profile_load(struct backup_s3_profile *profile, const char *path,
                                   struct buf *error) MUST_CHECK;
/* Lays the section [NAME] or [profile NAME] of `text`, and the lines before its first section, over
 * the profile. */
enum status backup_s3_profile_parse(struct backup_s3_profile *profile, struct slice text,
                                    const char *name, struct buf *error) MUST_CHECK;
/* NULL if the setting is absent or empty. */
const char *backup_s3_profile_get(const struct backup_s3_profile *profile,
                                  enum backup_s3_setting setting);
void backup_s3_profile_done(struct backup_s3_profile *profile);

#endif
