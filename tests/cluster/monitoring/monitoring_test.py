#!/usr/bin/python3
"""docs/monitoring/ against a real cluster: each alert is made to happen, and promtool judges.

Nobody waits twenty minutes for an alert. So all processes are scraped before and during a fault,
and promtool is told that it goes on like that for half an hour: gauges stay as they are, and
counters grow each minute by what they grew between the two scrapes.
"""

# Only in CI: it needs several seconds of processor time.

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import unittest

import cluster
from cluster import Cluster, Process, run, wait_until
from http_port import EVERYWHERE, get, scrape
from placement_control import ACQUIRE, CONTINUOUS_BACKUP, FEED, control
from stopped_engine import stopped

DOCS = pathlib.Path(cluster.ROOT, "docs", "monitoring")
RULES = (DOCS / "alerts.yml").read_text()
BOARD = json.loads((DOCS / "grafana.json").read_text())
MINUTES = 30
STANDBY_LAG = "flotilla_cluster_standby_lag_seconds"  # a primary has none; standby_test.py reads it
STANDBY_STALLED = "flotilla_cluster_standby_stalled"  # likewise; pair_life_test.py reads it
FIRING = 'group by (alertname) (ALERTS{alertstate="firing", alertname=~"%s"})'
EVER_FIRED = 'group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[1h]))'
FINDINGS = "flotilla_cluster_findings"
CALLS = "flotilla_client_call_seconds_count"


def metrics_in(text):
    return set(re.findall(r"\b(?:flotilla|process)_\w+", text))


def name_of(series):
    return series.partition("{")[0]


def promtool(*arguments, text=None):
    done = subprocess.run(["promtool", *map(str, arguments)], input=text, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def scrape_all():
    """What Prometheus would store of the rules' metrics. Its clock begins at 0 in a test."""
    stored, wanted = {}, metrics_in(RULES)
    for process in c.processes():
        labels = f'job="flotilla",instance="{process.name}"'
        try:
            samples = {s: v for s, v in scrape(process, c.certs("monitor")).items() if name_of(s) in wanted}
        except ConnectionRefusedError:
            samples = {}
        stored[f"up{{{labels}}}"] = int(bool(samples))
        for series, value in samples.items():
            name, _, own = series.partition("{")
            if name.endswith("_expiry_seconds"):
                value -= time.time()
            stored[f"{name}{{{labels}{',' + own if own else '}'}"] = value
    return stored


def lasting(before, during):
    def values(series, value):
        growth = value - before.get(series, 0) if name_of(series).endswith(("_total", "_bucket", "_count")) else 0
        return f"{value:f}+{growth:f}x{MINUTES}"

    def counts(series):
        """Empty histograms change no alert, and would take most of promtool's time."""
        if name_of(series) == CALLS:
            return during[series] > 0
        return "_bucket{" not in series or during[re.sub(r'\ble=".*?"', 'le="+Inf"', series)] > 0
    return [{"series": series, "values": values(series, value)}
            for series, value in during.items() if counts(series)]


def slow_writes(before, during):
    """How many calls the servers have counted meanwhile in their buckets above one second."""
    gains = {}
    for series, count in during.items():
        if name_of(series) == "flotilla_client_call_seconds_bucket":
            bound_s = float(re.search(r'le="(.*?)"', series)[1])
            gains[bound_s] = gains.get(bound_s, 0) + count - before.get(series, 0)
    return gains[max(gains)] - gains[max(bound_s for bound_s in gains if bound_s <= 1)]


def failed_writes(before, during):
    """How many writes the servers have counted meanwhile as neither done nor refused."""
    return sum(count - before.get(series, 0) for series, count in during.items()
               if name_of(series) == CALLS and re.search('kind="write",outcome="(failed|timeout|busy)"', series))


def expect_firing(before, during, alerts, among):
    """Of the alerts that match `among`, exactly these fire."""
    expect_alerts(lasting(before, during), FIRING % among, alerts)


def expect_alerts(input_series, query, alerts):
    samples = [{"labels": f'{{alertname="{alert}"}}', "value": 1} for alert in alerts]
    judge({"input_series": input_series, "promql_expr_test": [
        {"expr": query, "eval_time": f"{MINUTES}m", "exp_samples": samples}]})


def judge(test):
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        json.dump({"rule_files": [str(DOCS / "alerts.yml")], "tests": [{"interval": "1m", **test}]}, file)
        file.flush()
        promtool("test", "rules", file.name)


def sample(process, series, absent=0):
    return scrape(process, c.certs("monitor")).get(series, absent)


def put():
    return ["put", "key", "value", "--router", c.router_address, "--timeout-ms", 30000]


def resize_disk(size_bytes):
    subprocess.run(["mount", "-o", f"remount,size={size_bytes}", c.directory], check=True)


class Formats(unittest.TestCase):
    def test_promtool_has_no_complaint(self):
        promtool("check", "config", "--lint=all", "--lint-fatal", DOCS / "prometheus.yml")
        for process in (c.placement, c.nodes[0], c.router):
            promtool("check", "metrics", text=get(process, "/metrics", c.certs("monitor")).text)

    def test_every_metric_that_is_named_exists(self):
        served = {name_of(s) for process in c.processes() for s in scrape(process, c.certs("monitor"))}
        self.assertEqual(metrics_in(json.dumps(BOARD)) - served, set())
        self.assertEqual(metrics_in(RULES) - served, {STANDBY_LAG, STANDBY_STALLED})

    def test_the_queries_of_the_board_parse(self):
        rules = [{"record": f"panel{panel['id']}:{target['refId']}", "expr": target["expr"].replace("$__rate_interval", "1m")}
                 for panel in BOARD["panels"] for target in panel.get("targets", [])]
        self.assertTrue(rules)
        pathlib.Path(c.path("board.yml")).write_text(json.dumps({"groups": [{"name": "board", "rules": rules}]}))
        promtool("check", "rules", c.path("board.yml"))


class Histories(unittest.TestCase):
    """Half hours that two scrapes cannot describe, in promtool's notation with a value a minute."""

    def expect(self, history, *alerts):
        """Exactly these fire, at any time."""
        names = [f"Flotilla{alert}" for alert in alerts]
        Incidents.provoked.update(names)
        expect_alerts([{"series": series, "values": values} for series, values in history.items()], EVER_FIRED, names)

    def calls(self, kind="write", instance="a", **outcomes):
        return {f'{CALLS}{{job="flotilla",instance="{instance}",kind="{kind}",outcome="{outcome}"}}': values
                for outcome, values in ({"ok": "0x30", "failed": "0x30", "busy": "0x30"} | outcomes).items()}

    def starts(self, values, instance="a", job="flotilla"):
        return {f'process_start_time_seconds{{job="{job}",instance="{instance}"}}': values}

    def test_an_idle_cluster_is_silent(self):
        self.expect(self.calls(failed="70x30") | self.starts("1x30")
                    | {'flotilla_range_refused_no_space_total{job="flotilla"}': "70x30"})

    def test_conflicts_and_declined_reservations_are_silent(self):
        self.expect(self.calls("commit", refused="0+900x30") | self.calls("hold", refused="0+900x30"))

    def test_one_election_is_silent(self):
        self.expect(self.calls(ok="0+600x30", failed="0x9 9000 18000x19", busy="0x9 9000x20"))

    def test_stray_failures_are_silent(self):
        self.expect(self.calls(ok="0+3x30", failed="0+1x30", busy="0+1x30"))
        self.expect(self.calls(ok="0+6000x30", failed="0+60x30", busy="0+60x30"))

    def test_a_rolling_upgrade_and_its_rollback_are_silent(self):
        """A server restarts every two minutes, misses a scrape, and then fails calls for five seconds."""
        history = {}
        for number in range(6):
            first = f"x{2 * number + 1} stale"
            history |= self.starts(f"1{first} 2x10 stale 3x20", number)
            history |= self.calls(instance=number, ok=f"0+600{first} 0+600x10 stale 0+600x20",
                                  failed=f"0{first} 0 50x9 stale 0 50x19")
        self.expect(history)

    def test_reads_do_not_hide_failing_writes(self):
        for outcome, alert in ("failed", "CallsFail"), ("timeout", "CallsFail"), ("busy", "CallsTurnedAway"):
            self.expect(self.calls("read", ok="0+90000x30") | self.calls(ok="0+90x30", **{outcome: "0+10x30"}), alert)

    def test_a_quiet_cluster_fails_every_call(self):
        """As with one program that waits a minute for each answer."""
        for outcome, alert in ("timeout", "CallsFail"), ("busy", "CallsTurnedAway"):
            self.expect(self.calls(**{outcome: "0+1x30"}), alert)
            self.expect(self.calls(**{outcome: "0x9 1 2x19"}))

    def test_a_small_disk_refuses_writes_with_a_fifth_free(self):
        self.expect({"flotilla_storage_disk_bytes": "1000x30", "flotilla_storage_disk_free_bytes": "200x30",
                     "flotilla_range_refused_no_space_total": "0x20 1x9"}, "DiskRefusesWrites")

    def test_a_finding_without_an_alert_of_its_own(self):
        for kind, alerts in ("placement-blocked", ["NotHealthy"]), ("new", ["NotHealthy"]), ("damaged", []):
            self.expect({f'{FINDINGS}{{job="flotilla",level="finding",kind="{kind}"}}': "1x30"}, *alerts)

    def test_a_node_that_runs_and_stays_behind(self):
        behind = {f'{FINDINGS}{{job="flotilla",level="finding",kind="node-behind",node="3"}}': "1x30"}
        up = 'flotilla_cluster_node_up{job="flotilla",node="3",node_name="db1"}'
        self.expect(behind | {up: "1x30"}, "NotHealthy")
        self.expect(behind | {up: "0x30"}, "NodeDown")

    def test_alerts_name_the_node(self):
        Incidents.provoked.add("FlotillaNoteStands")
        node = {"job": "flotilla", "node": "3", "node_name": "db1"}
        for alert, metric, labels, value, summary in [
            ("NodeDown", "flotilla_cluster_node_up", node, 0, ": placement gets no heartbeats from node db1."),
            ("NodeDown", "flotilla_cluster_node_up", {"job": "flotilla", "node": "3"}, 0,
             ": placement gets no heartbeats from node 3."),
            ("NodeUnfit", "flotilla_cluster_node_unfit", node | {"reason": "lag"}, 1, ": node db1 is unfit: lag."),
            ("NotHealthy", FINDINGS, node | {"kind": "stall"}, 1, " is not healthy: stall at node db1."),
            ("NoteStands", FINDINGS, {"job": "flotilla", "kind": "repair-paused"}, 1,
             ": for an hour, the status has noted repair-paused."),
        ]:
            level = {"level": "note" if alert == "NoteStands" else "finding"}
            series = ",".join(f'{name}="{text}"' for name, text in (labels | level).items())
            description = re.search(rf'(?s)alert: Flotilla{alert}\n.*?description: "(.*?)"', RULES)[1]
            expected = {"exp_labels": labels | {"severity": "warning"},
                        "exp_annotations": {"summary": "flotilla" + summary, "description": description}}
            judge({"input_series": [{"series": f"{metric}{{{series}}}", "values": f"{value}x70"}],
                   "alert_rule_test": [{"eval_time": "70m", "alertname": f"Flotilla{alert}", "exp_alerts": [expected]}]})

    def test_a_server_keeps_restarting(self):
        self.expect(self.starts("1x7 2x7 3x7 4x7"), "ProcessRestarts")
        self.expect(self.starts("1 stale _ 2 stale _ 3 stale _ 4 stale"), "ProcessRestarts")
        self.expect(self.starts("1+1x30", job="another"))


class Incidents(unittest.TestCase):
    """In the order of their names: the faults add up."""
    provoked = set()

    def setUp(self):
        self.before = scrape_all()

    def expect(self, *alerts, silent=()):
        names = [f"Flotilla{alert}" for alert in alerts]
        self.provoked.update(names)
        expect_firing(self.before, scrape_all(), names, "|".join(f"Flotilla{a}" for a in (*alerts, *silent)))

    def test_0_a_healthy_cluster_is_silent(self):
        def calm():
            """A busy machine may well be unhealthy for a moment."""
            self.before = scrape_all()
            written = run(put())[0] == 0
            status, during = c.status(), scrape_all()
            healthy = all(s and s["healthy"] for s in (status, c.status()))
            suffered = slow_writes(self.before, during) or failed_writes(self.before, during)
            return written and healthy and not suffered and during
        during = wait_until("the cluster is calm", calm, 120)
        if not own_disk:
            during = {series: value for series, value in during.items() if "_disk_" not in series}
        expect_firing(self.before, during, [], ".*")

    def test_1_backups_and_a_feed_stand_still(self):
        for alert, part, value in [("BackupBehind", 'lag_seconds.*name="ledger"', 600),
                                   ("FeedBehind", 'lag_seconds.*name="orders"', 600),
                                   ("BackupOld", "backup_age", 3 * 86400),
                                   ("HistoryHoldExpiresSoon", "idle_ratio", 0.8)]:
            later = {series: value if re.search(part, series) else now for series, now in self.before.items()}
            self.provoked.add(f"Flotilla{alert}")
            expect_firing(self.before, later, [f"Flotilla{alert}"], "Flotilla(Backup|Feed|History).*")

    def test_1_a_node_is_unfit(self):
        self.provoked.add("FlotillaNodeUnfit")
        fit = next(series for series in self.before if "cluster_node_unfit" in series and 'reason=""' in series)
        later = {**self.before, fit.replace('reason=""', 'reason="slow-reads"'): 1}
        expect_firing(self.before, later, ["FlotillaNodeUnfit"], "FlotillaNode.*")

    def test_1_only_an_open_primary_needs_a_backup(self):
        self.provoked.add("FlotillaBackupMissing")
        never = {series: now for series, now in self.before.items() if "backup_age" not in series}
        restoring = {series: 1 for series in never if "cluster_restoring" in series}
        standby = {f'{STANDBY_LAG}{{job="flotilla"}}': 2}
        for change, alerts in [({}, ["FlotillaBackupMissing"]), (restoring, []), (standby, [])]:
            expect_firing(self.before, never | change, alerts, "FlotillaBackup.*")

    def test_1_a_standby_is_behind(self):
        self.provoked.add("FlotillaStandbyBehind")
        for lag_s, alerts in [(2, []), (90, ["FlotillaStandbyBehind"])]:
            later = {**self.before, f'{STANDBY_LAG}{{job="flotilla"}}': lag_s}
            expect_firing(self.before, later, alerts, "FlotillaStandby.*")

    def test_1_a_standby_stands_still(self):
        self.provoked.add("FlotillaStandbyStalled")
        for stalled, alerts in [(0, []), (1, ["FlotillaStandbyStalled"])]:
            later = {**self.before, f'{STANDBY_STALLED}{{job="flotilla"}}': stalled}
            expect_firing(self.before, later, alerts, "FlotillaStandby.*")

    def test_1_a_give_back_is_refused(self):
        later = {series: 1 if "lease_refused_holds" in series else now for series, now in self.before.items()}
        self.provoked.add("FlotillaGiveBackRefused")
        expect_firing(self.before, later, ["FlotillaGiveBackRefused"], "FlotillaGiveBack.*")

    def test_1_a_ledger_is_abandoned(self):
        def ledgers():
            return {each["name"]: each["abandoned"] for each in (c.status() or {}).get("paused_ledgers", [])}

        def counted():
            return sum(sample(node, "flotilla_ledgers_abandoned") for node in c.nodes)

        def write(*words):
            code, _, error = run([*words, "--router", c.router_address, "--timeout-ms", 30000])
            assert code == 0, error

        def only_the_dead_one():
            write("put", "@ledger:alive/", "preparing renewed", "--may-damage-ledgers")
            return ledgers() == {"alive": False, "dead": True, "meant": False, "old": False} and counted() == 1

        for name, marker in ("meant", "paused"), ("old", "preparing"), ("dead", "preparing renewed"):
            write("put", f"@ledger:{name}/", marker, "--may-damage-ledgers")
        wait_until("only the ledger without renewals is abandoned", only_the_dead_one, 180, 1)
        self.expect("LedgerAbandoned")
        code, out, _ = run(["admin", "status", "--check", "--json", "--placement", c.placement_address,
                            "--certs-dir", c.certs("root")])
        advice = [each["advice"] for each in json.loads(out)["findings"] if "ledger dead" in each["what"]]
        self.assertEqual(code, 1)
        self.assertIn("`flotilla ledger resume dead`", advice[0])
        for name in "dead", "alive":
            write("ledger", "resume", name, "--accept-damage")
        wait_until("pauses alone are healthy", lambda: counted() == 0 and (c.status() or {}).get("healthy"), 180, 0.5)
        self.expect(silent=["LedgerAbandoned"])

    def test_1_timestamps_are_ahead_or_run_short(self):
        for alert, part in [("FlotillaTimestampsAhead", "timestamp_lead"),
                            ("FlotillaTimestampsRunShort", "timestamp_throttled")]:
            later = {series: now + 40 * (part in series) for series, now in self.before.items()}
            self.provoked.add(alert)
            expect_firing(self.before, later, [alert], "FlotillaTimestamps.*")

    def test_1_placement_stalls_a_write(self):
        def arrivals():
            return sum(sample(c.router, f"flotilla_rpc_server_{kind}_total") for kind in ("calls", "streams"))
        earlier = arrivals()
        c.placement.pause()
        writer = Process("put", c.directory, put()).launch()
        wait_until("the write is at the router", lambda: arrivals() > earlier, poll_s=0.1)
        time.sleep(1.2)  # the fault itself
        c.placement.resume()
        self.assertEqual(writer.wait(40), 0)
        self.expect("WritesSlow")

    def test_1_reads_and_bulk_work_are_no_slow_writes(self):
        def gains(series, kind):
            bound = re.search(r'\ble="(.*?)"', series)
            return f'kind="{kind}"' in series and bound is not None and float(bound[1]) > 4
        for kind, alerts in [("ledger", ["FlotillaWritesSlow"]), ("scan", []), ("bulk", [])]:
            later = {series: now + gains(series, kind) for series, now in self.before.items()}
            expect_firing(self.before, later, alerts, "FlotillaWritesSlow")

    def test_2_a_certificate_for_a_week(self):
        c.issue("router", "router", "--lifetime-s", 7 * 86400)
        wait_until("it is in use", lambda: sample(c.router, "flotilla_rpc_tls_certificate_expiry_seconds")
                   < time.time() + 8 * 86400, poll_s=0.1)
        self.expect("CertificateExpiresSoon")

    def test_2_then_one_key_outgrows_its_range(self):
        c.finish_bench(c.bench("put", "--keys", 1, "--count", 5, "--value-bytes", 1 << 19, "--clients", 1,
                               "--in-flight", 1))
        wait_until("it is reported", lambda: sample(c.placement, "flotilla_cluster_ranges_oversized"), poll_s=0.2)
        self.expect("RangesOversized")
        c.wait_status("status counts it", lambda s: s["ranges_oversized"] == 1)
        self.assertEqual([r["oversized"] for r in c.admin("ranges")["ranges"]], [True])

    def test_3_the_audit_log_cannot_be_written(self):
        os.unlink(c.path("audit.log"))
        os.mkdir(c.path("audit.log"))
        self.assertEqual(get(c.router, "/metrics", c.certs("node1")).status, 403)
        wait_until("the record is lost", lambda: sample(c.router, "flotilla_audit_write_failures_total"), poll_s=0.1)
        self.expect("AuditRecordsLost")

    def test_3_then_a_replica_differs(self):
        stopped(c.nodes[0]).plant_row(b"zzz")
        c.nodes[0].start()

        def found():
            run(["admin", "check", "--placement", c.placement_address], 120)
            return sample(c.placement, "flotilla_cluster_ranges_damaged")
        wait_until("it is found", found, 60, poll_s=0.3)
        self.expect("RangesDamaged", silent=["ReplicasNotCompared"])
        later = {series: 4 * 86400 if "oldest_comparison_age" in series else value
                 for series, value in scrape_all().items()}
        self.provoked.add("FlotillaReplicasNotCompared")
        expect_firing(self.before, later, ["FlotillaReplicasNotCompared"], "FlotillaReplicasNotCompared")

    def test_4_the_disk_fills(self):
        self.provoked.add("FlotillaDiskAlmostFull")
        if not own_disk:
            self.skipTest("no file system can be mounted here")
        with open(c.path("ballast"), "wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, 64 << 20)
        resize_disk(shutil.disk_usage(c.directory).used * 108 // 100)
        self.addCleanup(resize_disk, 1 << 30)
        wait_until("it is noticed", lambda: sample(c.placement, "flotilla_storage_disk_bytes") < 1 << 30, poll_s=0.1)
        self.expect("DiskAlmostFull")

        def refused():
            """A sixth stays free, which is below the reserve, even if the servers delete files."""
            resize_disk(shutil.disk_usage(c.directory).used * 120 // 100)
            run(["put", "key", "value", "--router", c.router_address, "--timeout-ms", 300])
            during = scrape_all()
            return failed_writes(self.before, during) >= 5 and any(
                count > self.before[series] for series, count in during.items() if "no_space" in series)
        self.before = scrape_all()
        wait_until("writes fail for lack of room", refused, 120)
        self.expect("DiskRefusesWrites", "CallsFail", silent=["ProcessRestarts"])

    def test_5_two_of_three_nodes_die(self):
        labels = f'node="{c.node_id(1)}",node_name="node2"'
        for node in c.nodes[1:]:
            node.kill()
        # A quiet leader learns that it has no majority only from a request.
        writer = Process("put", c.directory, put()).launch()
        self.addCleanup(lambda: writer.running() and writer.kill())
        wait_until("it is noticed", lambda: sample(c.placement, "flotilla_cluster_ranges_without_leader") and not sample(
            c.placement, f'flotilla_cluster_node_up{{{labels}}}', 1), poll_s=0.2)
        self.expect("ProcessDown", "NodeDown", "RangesUnderReplicated", "RangesWithoutLeader",
                    silent=["PlacementHasNoLeader"])

    def test_6_placement_loses_its_majority(self):
        c.members += [c.make_member(number).start() for number in (2, 3)]
        c.leading_member()
        for member in c.members[1:]:
            member.kill()
        wait_until("it steps down", lambda: not sample(c.placement, "flotilla_placement_leading"), poll_s=0.1)
        self.expect("PlacementHasNoLeader")
        c.placement.kill()
        self.expect("PlacementHasNoLeader")

    def test_7_no_alert_is_left_out(self):
        self.assertEqual(self.provoked, set(re.findall(r"alert: (\w+)", RULES)))


def rerun_on_own_disk():
    """In a mount namespace, so that the file system ends with the test. Returns if it cannot."""
    with tempfile.TemporaryDirectory(prefix="flotilla-test-") as directory:
        mounted = ["unshare", "--map-root-user", "--mount", "sh", "-c",
                   'mount -t tmpfs -o size=1g,mode=700 tmpfs "$0" && exec "$@"', directory]
        if subprocess.run([*mounted, "true"], capture_output=True, check=False).returncode == 0:
            command = [*mounted, "setpriv", "--pdeathsig", "KILL", sys.executable, *sys.argv]
            sys.exit(subprocess.run(command, env={**os.environ, "OWN_DISK": directory}, check=False).returncode)


if __name__ == "__main__":
    if not shutil.which("promtool"):
        cluster.skip("promtool (the package prometheus) is not installed")
    own_disk = os.environ.get("OWN_DISK")
    if not own_disk:
        rerun_on_own_disk()
    c = Cluster(nodes=3, ranges=1, secure=True, directory=own_disk, **EVERYWHERE)
    c.placement.arguments += ["--node-heartbeat-ms", "400", "--node-silence-ms", "1600"]
    for node in c.nodes:
        node.arguments += ["--split-bytes", "1MiB"]
    c.router.arguments += ["--audit-log", c.path("audit.log")]
    c.issue("monitor", "user:monitor")
    with c:
        for server in c.processes():
            wait_until(f"{server.name} is ready", lambda: get(server, "/readyz", c.certs("monitor")).status == 200)
        assert run(["backup", "run", "--to", c.path("backup"), "--keep-history", "--placement", c.placement_address])[0] == 0
        assert control(c, ACQUIRE, "ledger", CONTINUOUS_BACKUP) and control(c, ACQUIRE, "orders", FEED)
        assert unittest.main(exit=False).result.wasSuccessful()
