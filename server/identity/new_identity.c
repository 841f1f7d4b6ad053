/* flotilla new-identity: moves one directory of a stopped copy into a cluster of its own.
 *
 * The new id keeps the lower half of the old one, and takes its upper half from the copy's name. So
 * all directories arrive at one id without talking to each other, and a repeat changes nothing. The
 * id changes in a directory's last synced write. */
#include "server/identity/new_identity.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "program/common.h"
#include "program/confirm.h"
#include "server/identity/member_identity.h"
#include "server/identity/node_identity.h"
#include "server/identity/node_predecessor.h"
#include "server/identity/roster_file.h"
#include "storage/rocksdb/rocksdb_engine.h"

struct options {
    char *data_dir, *name;
    bool yes;
};

struct directory {
    struct storage_engine *engine;
    uint64_t cluster_id;
    bool is_node;
    struct placement_identity node; /* of a node */
    struct member_identity member;  /* of a member, like the next */
    struct placement_state state;
};

static const struct config_option option_table[] = {
    OPTION_OF(struct options, "data-dir", CONFIG_PATH, data_dir, NULL, "", 0, 0,
              "the copied directory of a node or a placement member"),
    OPTION_OF(struct options, "copy", CONFIG_TEXT, name, NULL, "", 0, 0,
              "a name for the copy: the same for all its directories, and new for each copy"),
    OPTION_OF(struct options, "yes", CONFIG_BOOL, yes, "false", "", 0, 0,
              "do not ask for confirmation", .flag_only = true),
};

static const struct config_table table = {
    .command = "new-identity",
    .synopsis =
        "Gives a stopped copy of a cluster its own cluster id, so that it can run beside the "
        "original. Run it on every directory of the copy before you start any of them. It "
        "is safe to repeat, but cannot be undone.",
    .examples = "  flotilla new-identity --copy staging-june --data-dir /srv/staging/node1\n",
    TABLE_OPTIONS(option_table),
};

static enum status refuse_conversion(void *ctx, struct storage_engine *engine, struct buf *error) {
    buf_printf(error, "it is of release d9f6cc8c: upgrade the cluster before you copy it");
    return STATUS_UNSUPPORTED;
}

static enum status open_engine(const char *path, struct directory *directory, struct buf *error) {
    if (!common_is_data_directory(path)) {
        buf_printf(error, "this is not the data directory of a node or a placement member");
        return STATUS_INVALID;
    }
    struct buf engine_path = {0};
    buf_printf(&engine_path, "%s/engine", path);
    const struct storage_rocksdb_config config = {.directory = buf_text(&engine_path),
                                                  .way_out_when_damaged = "copy the cluster again",
                                                  .before_conversion = refuse_conversion};
    struct stat facts;
    enum status status = STATUS_INVALID;
    umask(S_IRWXG | S_IRWXO);
    if (stat(config.directory, &facts) == 0 && facts.st_uid != geteuid())
        buf_printf(error, "run this as its owner, user %u, who has to read the new files",
                   (unsigned)facts.st_uid);
    else
        status = storage_rocksdb_open(&config, error, &directory->engine);
    buf_done(&engine_path);
    return status;
}

static enum status load(struct directory *directory, struct buf *error) {
    enum status status = member_identity_load(directory->engine, error, &directory->member);
    directory->is_node = status == STATUS_MISMATCH;
    if (directory->is_node) {
        buf_clear(error);
        status = node_identity_load(directory->engine, error, &directory->node);
        directory->cluster_id = directory->node.cluster_id;
    } else if (status == STATUS_OK) {
        status = placement_state_load(&directory->state, directory->engine);
        directory->cluster_id = directory->state.cluster_id;
    }
    if (status != STATUS_OK || directory->cluster_id != 0) return status;
    buf_printf(error, "its server had not joined the cluster yet: leave it out of the copy");
    return STATUS_NOT_FOUND;
}

static enum status save_member(struct directory *directory, uint64_t cluster_id) {
    struct storage_batch *batch = storage_batch_new(directory->engine);
    if (directory->member.cluster_id) directory->member.cluster_id = cluster_id;
    member_identity_put(batch, &directory->member);
    enum status status =
        new_identity_put_placement(directory->engine, &directory->state, cluster_id, batch);
    if (status == STATUS_OK) status = storage_write(directory->engine, batch, STORAGE_SYNCED);
    storage_batch_free(batch);
    return status;
}

static enum status save_node(const char *path, struct directory *directory, uint64_t cluster_id,
                             struct buf *error) {
    enum status status = roster_file_remove(path, error);
    if (status == STATUS_OK) status = node_predecessor_forget_address(directory->engine);
    directory->node.cluster_id = cluster_id;
    return status == STATUS_OK ? node_identity_save(directory->engine, &directory->node) : status;
}

/* SHUTDOWN: the user did not confirm, and has been told so. */
static enum status change(const struct options *options, struct directory *directory,
                          struct buf *error) {
    const char *path = options->data_dir;
    uint64_t old_id = directory->cluster_id;
    uint64_t new_id = checksum64(slice_from_text(options->name)) << 32 | (uint32_t)old_id;
    if (new_id == old_id) {
        printf("%s already has the name's cluster id, %016" PRIx64 "\n", path, new_id);
        return STATUS_OK;
    }
    if (!confirm(table.command, options->yes, "%s will leave cluster %016" PRIx64 " for good", path,
                 old_id))
        return STATUS_SHUTDOWN;
    enum status status = directory->is_node ? save_node(path, directory, new_id, error)
                                            : save_member(directory, new_id);
    if (status == STATUS_OK) printf("%s now belongs to cluster %016" PRIx64 "\n", path, new_id);
    return status;
}

static int run(const struct command_args *args) {
    struct options options = {0};
    int exit_code = common_load(&table, args, &options, NULL);
    if (exit_code != COMMON_GO_ON) return exit_code;
    log_set_level(LOG_ERROR);
    struct directory directory = {0};
    struct buf error = {0};
    placement_state_init(&directory.state);
    enum status status = options.name[0] ? STATUS_OK : STATUS_INVALID;
    if (status != STATUS_OK) buf_printf(&error, "--copy needs a name");
    if (status == STATUS_OK) status = open_engine(options.data_dir, &directory, &error);
    if (status == STATUS_OK) status = load(&directory, &error);
    if (status == STATUS_OK) status = change(&options, &directory, &error);
    if (status != STATUS_OK && status != STATUS_SHUTDOWN)
        common_complain_text(table.command, "%s: %s", options.data_dir,
                             error.len > 0 ? buf_text(&error) : status_text(status));
    placement_state_done(&directory.state);
    storage_close(directory.engine);
    buf_done(&error);
    config_free_values(&table, &options);
    return status == STATUS_OK ? CMD_OK : common_exit_code(status);
}

const struct command command_new_identity = {
    .name = "new-identity",
    .help = "turn a stopped copy of a cluster into a cluster of its own",
    .run = run,
    .table = &table,
    .interruptible = true,
};
