#include "placement/report/outlook.h"

#include "placement/report/advice.h"
#include "placement/report/health.h"
#include "placement/report/isolated.h"
#include "placement/report/status_print.h"
#include "placement/report/survival_print.h"
#include "placement/service/service.h"

void placement_add_outlook(struct placement_driver *driver, const struct placement_status *status,
                           struct buf *lines, cJSON *json) {
    struct placement_settings settings;
    placement_settings_read(&driver->state.options, &driver->config.settings, &settings);
    json_add_bool(json, "repair_paused", settings.values.paused >> PLAN_REPAIR & 1);
    json_add_u64(json, "replace_after_ms", settings.values.replace_after_ms);
    buf_append_byte(lines, '\n');
    placement_answer_survival(placement_driver_survival(driver, status),
                              &(struct placement_answer){lines, json});
    cJSON *list = json_add_array(json, "advice");
    if (!status->serves) return;
    placement_advise_on_locations(driver, list);
    placement_advise_on_isolated(driver, list);
    placement_advise_on_disks(driver, list);
    placement_advise_on_pauses(driver, list);
    /* A cluster that takes no writes has nothing to back up. */
    if (status->role.role != CLUSTER_PRIMARY || status->restoring) return;
    const struct placement_holds holds = placement_status_holds(status);
    placement_advise_on_backups(&holds, list);
}

/* By way of the JSON, so that placement judges the very report that its readers do. */
void placement_judge_unprobed(struct placement_driver *driver, uint64_t now_us,
                              struct placement_health *health) {
    struct buf lines = {0};
    struct placement_report report = {0};
    struct placement_member_list members;
    struct placement_status status;
    placement_driver_summary(driver, now_us, &status);
    cJSON *json = placement_status_json(&status);
    placement_add_outlook(driver, &status, &lines, json);
    placement_report_decode_status(&report, json);
    placement_driver_members(driver, now_us, &members);
    placement_report_count_members(&report, &members, json);
    placement_health_judge(health, &report, now_us / 1000);
    placement_report_done(&report);
    cJSON_Delete(json);
    buf_done(&lines);
}
