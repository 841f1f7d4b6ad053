#include "layers/backup/io/target/s3_provider.h"

#include <unistd.h>

#include "base/clock.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "layers/backup/io/target/s3_process.h"
#include "layers/backup/io/target/s3_web_identity.h"

#define RENEW_AHEAD_MS 300000u
#define FETCH_PAUSE_MS 1000u /* the least time between two fetches */
#define WAIT_US 10000u

enum source { FIXED_KEYS, KEYS_IN_FILES, PROCESS, WEB_IDENTITY };

struct backup_s3_provider {
    enum source source;
    struct backup_s3_profile profile; /* as it was at the start */
    char *path;                       /* or NULL */
    struct backup_s3_http *sts;       /* WEB_IDENTITY */

    /* Guards what was fetched from a process or a token service. Times are monotonic. */
    pthread_mutex_t mutex;
    struct backup_s3_credentials current;
    uint64_t renew_at_ms, valid_until_ms, paused_until_ms;
    bool fetching;      /* one thread does that, without the mutex */
    struct buf failure; /* of the last fetch; empty if it succeeded */
};

static enum status keys_of(struct backup_s3_profile *profile, struct buf *error,
                           struct backup_s3_credentials *ret_credentials) {
    const struct backup_s3_credential_texts texts = {
        .key_id = backup_s3_profile_get(profile, BACKUP_S3_KEY_ID),
        .key = backup_s3_profile_get(profile, BACKUP_S3_KEY),
        .token = backup_s3_profile_get(profile, BACKUP_S3_TOKEN)};
    const enum status status = backup_s3_credentials_make(&texts, error, ret_credentials);
    if (status != STATUS_OK) buf_printf(error, " in %s", buf_text(&profile->origin));
    return status;
}

static enum status choose_source(struct backup_s3_provider *provider,
                                 const struct backup_s3_server *s3, struct buf *error) {
    struct backup_s3_profile *profile = &provider->profile;
    if (backup_s3_profile_get(profile, BACKUP_S3_IDENTITY_FILE)) {
        provider->source = WEB_IDENTITY;
        return backup_s3_web_identity_open(profile, s3, error, &provider->sts);
    }
    if (backup_s3_profile_get(profile, BACKUP_S3_ROLE)) {
        buf_printf(error,
                   "role_arn needs web_identity_token_file in %s; to assume a role in "
                   "another way, use a profile with credential_process",
                   buf_text(&profile->origin));
        return STATUS_INVALID;
    }
    if (backup_s3_profile_get(profile, BACKUP_S3_PROCESS)) {
        provider->source = PROCESS;
        return STATUS_OK;
    }
    provider->source = profile->may_change ? KEYS_IN_FILES : FIXED_KEYS;
    const enum status status = keys_of(profile, error, &provider->current);
    if (!provider->path && !backup_s3_profile_get(profile, BACKUP_S3_KEY_ID))
        buf_printf(error, "; set it there or in the environment, use credential_process, or give "
                          "--s3-credentials-file");
    return status;
}

enum status backup_s3_provider_new_take(struct backup_s3_profile *profile, const char *path,
                                        const struct backup_s3_server *s3, struct buf *error,
                                        struct backup_s3_provider **ret_provider) {
    struct backup_s3_provider *provider = MEMORY_NEW(struct backup_s3_provider);
    *provider = (struct backup_s3_provider){.profile = *profile,
                                            .path = path ? memory_copy_text(path) : NULL,
                                            .mutex = PTHREAD_MUTEX_INITIALIZER};
    *profile = (struct backup_s3_profile){0};
    const enum status status = choose_source(provider, s3, error);
    if (status == STATUS_OK)
        *ret_provider = provider;
    else
        backup_s3_provider_free(provider);
    return status;
}

void backup_s3_provider_free(struct backup_s3_provider *provider) {
    if (!provider) return;
    backup_s3_profile_done(&provider->profile);
    backup_s3_http_free(provider->sts);
    backup_s3_credentials_done(&provider->current);
    buf_done(&provider->failure);
    memory_free(provider->path);
    memory_free(provider);
}

static uint64_t now_ms(void) {
    return clock_monotonic_us(clock_system()) / 1000;
}

static void keep_take(struct backup_s3_provider *provider, struct backup_s3_credentials *fresh) {
    backup_s3_credentials_done(&provider->current);
    provider->current = *fresh;
    provider->renew_at_ms = provider->valid_until_ms = UINT64_MAX;
    if (fresh->expires_ms == 0) return;
    const uint64_t wall_ms = clock_wall_ms(clock_system());
    const uint64_t life_ms = max_u64(fresh->expires_ms, wall_ms) - wall_ms;
    provider->valid_until_ms = now_ms() + life_ms;
    provider->renew_at_ms = provider->valid_until_ms - min_u64(life_ms / 2, RENEW_AHEAD_MS);
}

static enum status fetch(const struct backup_s3_provider *provider, const _Atomic bool *cancelled,
                         struct buf *error, struct backup_s3_credentials *ret_credentials) {
    if (provider->source == WEB_IDENTITY)
        return backup_s3_web_identity_fetch(provider->sts, &provider->profile, cancelled, error,
                                            ret_credentials);
    return backup_s3_process_run(backup_s3_profile_get(&provider->profile, BACKUP_S3_PROCESS),
                                 cancelled, error, ret_credentials);
}

/* Releases the mutex meanwhile, so that other requests go on with the old credentials. */
static void renew(struct backup_s3_provider *provider, const _Atomic bool *cancelled) {
    struct backup_s3_credentials fresh = {0};
    struct buf failure = {0};
    provider->fetching = true;
    mutex_unlock(&provider->mutex);
    const enum status status = fetch(provider, cancelled, &failure, &fresh);
    mutex_lock(&provider->mutex);
    provider->fetching = false;
    if (status == STATUS_OK) keep_take(provider, &fresh);
    ASSERT((status == STATUS_OK) == (failure.len == 0));
    buf_done(&provider->failure);
    provider->failure = failure;
    if (!*cancelled) provider->paused_until_ms = now_ms() + FETCH_PAUSE_MS;
}

/* Takes the mutex once there is no renewal to wait for. False if it was cancelled first. */
static bool lock_when_ready(struct backup_s3_provider *provider, const _Atomic bool *cancelled) {
    while (!*cancelled) {
        mutex_lock(&provider->mutex);
        if (!provider->fetching || now_ms() < provider->valid_until_ms) return true;
        mutex_unlock(&provider->mutex);
        usleep(WAIT_US);
    }
    return false;
}

static enum status get_fetched(struct backup_s3_provider *provider, const _Atomic bool *cancelled,
                               struct buf *error, struct backup_s3_credentials *ret_credentials) {
    if (!lock_when_ready(provider, cancelled)) {
        buf_printf(error, "the request was cancelled");
        return STATUS_IO;
    }
    if (!provider->fetching &&
        now_ms() >= max_u64(provider->renew_at_ms, provider->paused_until_ms))
        renew(provider, cancelled);
    /* The server judges the newest credentials that there are, since our clock may be wrong. */
    const bool usable = provider->failure.len == 0 || now_ms() < provider->valid_until_ms;
    if (usable)
        *ret_credentials = backup_s3_credentials_copy(&provider->current);
    else
        buf_append(error, slice_from_buf(&provider->failure));
    mutex_unlock(&provider->mutex);
    return usable ? STATUS_OK : STATUS_IO;
}

static enum status read_again(const char *path, struct buf *error,
                              struct backup_s3_credentials *ret_credentials) {
    struct backup_s3_profile profile = {0};
    enum status status = backup_s3_profile_load(&profile, path, error);
    if (status == STATUS_OK) status = keys_of(&profile, error, ret_credentials);
    backup_s3_profile_done(&profile);
    return status == STATUS_OK ? STATUS_OK : STATUS_IO; /* a file may be half written */
}

enum status backup_s3_provider_get(struct backup_s3_provider *provider,
                                   const _Atomic bool *cancelled, struct buf *error,
                                   struct backup_s3_credentials *ret_credentials) {
    if (provider->source == KEYS_IN_FILES)
        return read_again(provider->path, error, ret_credentials);
    if (provider->source != FIXED_KEYS)
        return get_fetched(provider, cancelled, error, ret_credentials);
    *ret_credentials = backup_s3_credentials_copy(&provider->current);
    return STATUS_OK;
}

bool backup_s3_provider_reject(struct backup_s3_provider *provider,
                               const struct backup_s3_credentials *used) {
    if (provider->source == FIXED_KEYS) return false;
    if (provider->source == KEYS_IN_FILES) return used->token.len > 0;
    mutex_lock(&provider->mutex);
    if (slice_equal(slice_from_secret(&used->key_id), slice_from_secret(&provider->current.key_id)))
        provider->renew_at_ms = provider->valid_until_ms = 0;
    mutex_unlock(&provider->mutex);
    return true;
}
