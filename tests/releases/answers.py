"""What a running cluster answers: the JSON of commands, the HTTP routes, and each server's metrics.

A JSON field is known by its command or route and its path, and has the types that it was seen with.
"""

import collections
import json
import re
import urllib.error
import urllib.request

import cards
import cluster
import etcd_api
import http_port
import ledgers
import standbys
import traces
from backups import Backup
from ledger_rows import prove
from servers import Servers, address_for, has, lines_of

# In this order, on four nodes. SPARE has no replica of range 1, LEADER leads it, FOLLOWER does not.
ADMIN = """
    status; status --node NODE_ADDRESS; nodes; ranges; contention; check; check --range 1
    range show --range 1; members list; unsafe-recover SPARE --dry-run
    node label SPARE zone=a; node rename SPARE spare; node drain SPARE
    schedulers list; schedulers resume balance-leaders; schedulers pause all
    settings set replace-after 30m; settings get; rules set --start r/ --end r0 --replicas 3
    rules get; rules check; user add ada; role add clerk; role grant clerk read a/
    user limit ada --requests-per-s 100 --bytes-per-s 1MiB
    user grant ada clerk; user list; role list; user revoke ada clerk; role revoke clerk read a/
    audit add a/; audit list; audit remove a/; activity
    user password ada --none; user remove ada; role remove clerk
    range transfer-leader --range 1 --to-node FOLLOWER; range add-replica --range 1 --node SPARE
    range remove-replica --range 1 --node LEADER
    range move-replica --range 1 --from SPARE --to LEADER; range split --key b; range merge --key b
    operators add split --range 1 --key c; operators list
    node remove SPARE --no-wait; node undrain SPARE; schedulers pause balance-leaders --for 1h"""
CLIENTS = """
    put k v; get k; get absent; scan; scan --count-only; watch k --after VERSION --limit 1
    write --add n_1; write --add n_1_max_0; delete k; top --once
    write --put once_1 --idempotency-key i --result r; write --put once_2 --idempotency-key i"""
# ID is the lease or hold that was made last.
TIMERS = """
    lease grant 1h; put leased v --lease ID; lease keep-alive ID --once; lease show ID; lease list
    lease revoke ID; put brief v --ttl 1h; hold reserve 1h --add n_1; hold list
    hold confirm ID --put sold_1; hold reserve 1h --add n_2; hold release ID
    hold reserve 1h --add n_3 --on-confirm add_m_3 --idempotency-key h --result r
    hold extend ID 2h; hold show ID; hold confirm ID --keep n_2 --step-amount m_2; hold show ID"""
# A line is the name of its record, so options keep these holds apart from those above.
LEDGERS = """
    write --add book_5_note_rent --add wide_1000000000000000000000_wide --max high_1 --min low_1
    write --add wide_1_max_1000000000000000000000_wide; write --add typo_1_must-exist
    write --add book_1_journal --idempotency-key f --fingerprint a --result r
    write --add book_1_journal --idempotency-key f --fingerprint b
    ledger counter-statement book; ledger counter-statement book --limit 1
    ledger counter-balance book; ledger key-outcome f; ledger key-outcome never
    hold reserve 1h --add book_-2_note_held --on-release insert_book_1 --on-lapse add_m_1_note_late
    hold show ID --hex; hold release ID --hex; hold show ID --timeout-ms 10000
    hold reserve 1h --add book_-2 --give-back-ignores-bounds; hold confirm ID --keep-amount 1
    hold reserve 1h --add book_-1; write --confirm ID; write --release ID"""
# These follow the commands of ledgers.py.
ACCOUNTS = """
    ledger unfreeze shop frozen; ledger close shop ada; ledger open shop ada USD
    ledger transfer shop uneven ada=-1 bank=2 --minor-units; ledger account shop fees/5%
    ledger accounts shop; ledger pending shop ada; ledger entries shop ada --with-pending
    ledger entries shop ada --limit 1; ledger entries shop seller; ledger check shop
    write --add scoped_1 --idempotency-key s --scope scoped
    ledger key-outcome s --scope scoped"""
DAMAGE = "delete-span --prefix @ledger:shop/a:ada/pending/; ledger check shop --limit 10"
LEDGER_FEED = "feed run books --to - --ledger shop --once"
DATA_VIEWS = ("keys?prefix=book", "key?key=book", "ledgers", "accounts?ledger=shop&limit=2",
              "account?ledger=shop&id=fees%2F5%25", "account?ledger=shop&id=nobody",
              "balances?ledger=shop&id=ada", "entries?ledger=shop&id=ada&limit=2",
              "entries?ledger=shop&id=seller", "pending?ledger=shop&id=ada",
              *(f"transfer?ledger=shop&id={transfer}"
                for transfer in ("order", "ride", "fare", "too-much", "unused")))
# These follow the commands of cards.py. SOUND is a version of the ledger `cards`.
CARDS = """
    ledger trial-balance cards; ledger trial-balance cards a; ledger transfers cards --with-pending
    ledger entries cards ada --with-pending --with-transfers; ledger pending cards ada --at SOUND
    ledger accounts cards --at SOUND; ledger counter-statement book; ledger counter-balance book
    ledger key-outcome f; ledger transfer cards forged ada=-1.00 bank=1.00; ledger pause cards
    ledger resume cards; put @ledger:cards/a:ada/available 1
    ledger go-back cards --to SOUND --save SAVED --leave-out forged; ledger show cards forged
    ledger import draft HISTORY --currency EUR --outside old-bank
    ledger discard draft --dry-run; ledger discard draft --yes"""
CARD_FEED = "feed run cards --to - --ledger cards --once"
CARD_VIEWS = ("trial-balance?ledger=cards", "transfers?ledger=cards",
              "changes?ledger=cards&id=promo", "transfer?ledger=cards&id=stay")
# Of cluster version 10. They follow CLIENTS and ADMIN.
SPANS = """
    count --prefix n; estimate --prefix n; split-keys a z --parts 2; current-version
    write --put brief_1 --insert briefer_1 --ttl 1h; put brief 2 --ttl 1h --idempotency-key t
    ledger open torn ada EUR; ledger pause torn --torn; ledger resume torn --accept-damage"""
STEERING = """
    node weight SPARE 2; rules set --prefix r/inner/ --keep --replicas 3
    isolate --prefix r/inner/; rules get --timeout-ms 10000; unisolate --prefix r/inner/"""
COPIES = """
    backup run --to BACKUP --keep-history; put fed/a 1; put fed/a 2; delete fed/a
    backup run --to BACKUP --keep-history; backup list --from BACKUP; backup verify --from BACKUP
    backup prune --from BACKUP --keep 1d; restore --from BACKUP --prefix sold --into back/
    delete-span --prefix back/; feed list; admin holds list; admin upgrade status
    admin upgrade finalize; restore --from BACKUP --prefix fed/ --missing-only"""
FEED = "feed run audit --to - --prefix fed/ --previous --once"
BENCHES = """
    hot-issuer --count 50 --issuers 8 --ledger LEDGER; verify --ledger LEDGER
    put --count 50 --keys 50; get --count 50 --keys 50"""
VIEWS = ("overview", "nodes", "ranges", "keyspace", "load", "heat-map", "operators", "slow-writes",
         "events", "contention", "leases", "routers")
# A line is the name of its record, so the options that it has come to need stand here.
UPGRADE_STEPS = {
    "write --put once_1 --idempotency-key i --result r": "--fingerprint once",
    "write --put once_2 --idempotency-key i": "--fingerprint once",
    "delete-span --prefix @ledger:shop/a:ada/pending/": "--may-damage-ledgers",
    "put @ledger:cards/a:ada/available 1": "--may-damage-ledgers",
}
# Whether these lists have members depends on the speed of the machine. names.py has their fields.
FLEETING = re.compile(r"\.(busiest_clients|activities|keys\.reads|keys\.writes)\[\]")
TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "number",
         float: "number", type(None): "null"}


class Observer:
    def __init__(self, servers):
        self.servers = servers
        self.found = collections.defaultdict(set)
        self.words = {}

    def note(self, path, value):
        self.found[path].add(TYPES[type(value)])
        if isinstance(value, dict):
            for name, member in value.items():
                self.note(f"{path}.{name}", member)
        elif isinstance(value, list):
            for member in value:
                self.note(f"{path}[]", member)

    def command(self, line, *options):
        """A release that lacks the command prints nothing, and so nothing is noted."""
        words = [self.words.get(word, word.replace("_", " ")) for word in line.split()]
        words += UPGRADE_STEPS.get(line, "").split()
        where = address_for(self.servers, words)
        if "@ledger:" in line and cards.exist():  # raw damage; older releases lack the flag
            words.append("--may-damage-ledgers")
        code, out, _ = cluster.run([*words, *options, *where], 120)
        if code == 2 and words[0] == "admin":  # its work is needed, even without JSON
            cluster.run([*words, *where], 120)
        for text in out.splitlines():
            if text.startswith(("{", "[")):
                self.note(f"json `{line}` ", json.loads(text))
        return out

    def choose_words(self):
        servers = self.servers
        first = servers.wait_led()["ranges"][0]
        held = first["nodes"]
        self.words = {
            "LEADER": first["leader_node"], "SPARE": min({1, 2, 3, 4} - set(held)),
            "FOLLOWER": min(set(held) - {first["leader_node"]}), "LEDGER": servers.path("ledger"),
            "NODE_ADDRESS": f"127.0.0.1:{servers.nodes[0].port}", "BACKUP": servers.path("backup"),
            "SAVED": servers.path("saved")}

    def console_has_load(self):
        """Placement collects the nodes' activity once a second; until then lists are empty."""
        self.servers.must("put", "k", "v")
        top = json.loads(self.servers.must("top", "--json"))
        return (top["overview"].get("load") and top["heat_map"]["hottest"]
                and all(node.get("activity") for node in top["nodes"]["nodes"]))

    def has_hot_range(self):
        self.servers.must("bench", "put", "--count", 50, "--keys", 50)
        return json.loads(self.command("admin hot", "--json"))["ranges"]

    def timers_and_copies(self):
        for line in lines_of(TIMERS) + (lines_of(LEDGERS) if has("ledger") else []):
            out = self.command(line, "--json")
            if line.startswith(("lease grant", "hold reserve")) and out:
                self.words["ID"] = json.loads(out).get("id")
        self.command(FEED)
        for line in lines_of(COPIES):
            self.command(line, "--json")
        self.command(FEED)
        self.command("export --prefix sold")
        with Servers(nodes=1, ranges=1) as empty:
            out = empty.must("restore", "--from", self.words["BACKUP"], "--json")
        self.note("json `restore --from BACKUP` ", json.loads(out))

    def ledger_feed(self, command):
        """Each type of a feed's lines has fields of its own."""
        for line in map(json.loads, self.servers.must(*command.split()).splitlines()):
            self.note(f"json `{command}` {line.get('type', 'mark')} ", line)

    def ledger(self):
        servers = self.servers
        self.words["HISTORY"] = ledgers.history_file(servers)
        servers.must(*LEDGER_FEED.split())
        for line in ledgers.BOOKINGS + ledgers.REFUSALS:
            self.command(f"ledger {line}", "--json")
        ledgers.wait_expired(servers, "expired")
        ledgers.archive(servers, "seller")
        for line in [f"ledger {line}" for line in ledgers.LOOK_UPS] + lines_of(ACCOUNTS):
            self.command(line, "--json")
        self.ledger_feed(LEDGER_FEED)
        for view in DATA_VIEWS:
            self.route("placement", servers.placement, f"/api/v1/{view}")
        for line in lines_of(DAMAGE):
            self.command(line, "--json")

    def card_ledger(self):
        servers = self.servers
        servers.must(*CARD_FEED.split())
        for line in cards.BOOKINGS + cards.REPORTS:
            self.command(f"ledger {line}", "--json")
        for view in CARD_VIEWS:
            self.route("placement", servers.placement, f"/api/v1/{view}")
        self.words["SOUND"] = prove(servers, "cards")["version"]
        for line in lines_of(CARDS):
            self.command(line, "--json")
        self.ledger_feed(CARD_FEED)
        self.command("ledger drop cards --yes", "--json")

    def standby(self):
        """A switch ends its primary, so both clusters are made for this."""
        with Servers(nodes=1, ranges=1) as primary, Servers(nodes=1, ranges=1) as second:
            backup = Backup(primary.path("backup"))
            standby = standbys.Standby(second, backup)
            agent = backup.agent(primary, "--continuous", "--interval", "100ms").launch()
            follower = standby.follower("--json")
            try:
                backup.wait_restorable(agent)
                standby.wait_moment(follower.launch())
                cluster.wait_until("the follower prints a moment", lambda: "}\n" in follower.log())
                line = re.search(r"(?m)^\{.*\}$", follower.log())[0]
                self.note("json `standby follow` ", json.loads(line))
                self.note("json `admin status` of a standby .standby", standby.state())
                self.metrics("standby", cluster.run(
                    ["admin", "metrics", "--address", second.placement_address])[1])
                self.note("json `standby switch` ", standbys.switch(primary, backup))
                self.note("json `standby promote` ", standby.promote("--planned"))
            finally:
                for process in agent, follower:
                    if process.running():
                        process.kill()

    def etcd(self, gateway):
        for method in gateway.methods():
            self.found[f"method etcd {method}"].add("served")
        for path, status, answer in gateway.answers():
            self.found[f"route etcd {path}"].add(f"status {status}")
            self.note(f"json etcd {path} ", answer)

    def commands(self):
        self.choose_words()
        for line in lines_of(BENCHES):
            self.command(f"bench {line}")
        if has("top"):
            cluster.wait_until("the console has seen load on every node", self.console_has_load, 60)
            cluster.wait_until("a range is hot", self.has_hot_range, 60)
        for line in lines_of(CLIENTS):
            out = self.command(line, "--json")
            if line.startswith("put") and out:
                self.words["VERSION"] = int(json.loads(out)["version"]) - 1
        if has("backup"):
            self.timers_and_copies()
        if ledgers.exist():
            self.ledger()
        if cards.exist():
            self.card_ledger()
        if traces.exist():
            for line in lines_of(SPANS):
                self.command(line, "--json")
        for line in lines_of(ADMIN) + (lines_of(STEERING) if traces.exist() else []):
            self.command(f"admin {line}", "--json")

    def metrics(self, role, text):
        for name, kind in re.findall(r"(?m)^# TYPE (\w+) (\w+)", text):
            self.found[f"metric {role} {name}"].add(kind)
        for name, labels in re.findall(r"(?m)^(\w+)\{(.*)\} ", text):
            for label in set(re.findall(r'(\w+)="', labels)) - {"le"}:
                self.found[f"label {role} {name} {label}"].add("label")

    def route(self, role, process, path):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            answer = opener.open(f"http://127.0.0.1:{http_port.port_of(process)}{path}", timeout=30)
        except urllib.error.HTTPError:
            return
        with answer:
            kind, text = answer.headers.get_content_type(), answer.read().decode()
        self.found[f"route {role} {path}"].add(kind)
        if kind == "application/json":
            self.note(f"json {role} {path} ", json.loads(text))
        elif path == "/metrics":
            self.metrics(f"{role} /metrics", text)

    def ports(self, with_http):
        servers = self.servers
        for role, process in (("placement", servers.placement), ("router", servers.router),
                              ("node", servers.nodes[servers.index_of(self.words["FOLLOWER"])])):
            self.metrics(role, cluster.run(
                ["admin", "metrics", "--address", f"127.0.0.1:{process.port}"])[1])
            paths = ["/metrics", "/healthz", "/readyz"]
            if role == "placement":
                paths += ["/", *(f"/api/v1/{view}" for view in VIEWS)]
            for path in paths if with_http else ():
                self.route(role, process, path)

    def certificates(self):
        servers = self.servers
        cluster.run(["cert", "create-ca", "--ca-dir", servers.path("ca")])
        made = ["--ca-dir", servers.path("ca"), "--certs-dir", servers.certs("made")]
        for command in (["create-client", "ada", *made], ["show", servers.certs("made")]):
            for text in cluster.run(["cert", *command, "--json"])[1].splitlines():
                self.note(f"json `cert {command[0]}` ", json.loads(text))


def observe():
    """{"json `admin status` .nodes[].id": ["number"], "route placement /": ["text/html"], ...}"""
    with_http = has("node", "--http-listen")
    gateway = etcd_api.Gateway() if has("router", "--etcd-listen") else None
    servers = Servers(nodes=4, **(http_port.EVERYWHERE if with_http else {}))
    servers.router.arguments += gateway.options if gateway else []
    servers.placement.arguments += ["--insecure-console-data"] if ledgers.exist() else []
    with servers:
        observer = Observer(servers)
        if gateway:
            observer.etcd(gateway)
        observer.commands()
        observer.ports(with_http)
        if has("cert"):
            observer.certificates()
    if has("standby"):
        observer.standby()
    return {key: sorted(types) for key, types in observer.found.items()}


def common(observations):
    """What does not depend on the luck of one run."""
    return {key: sorted(set().union(*(found[key] for found in observations)))
            for key in observations[0]
            if all(key in found for found in observations) and not FLEETING.search(key)}


def breaks(old, new):
    """A field that was null in one of the two runs has shown nothing of its type."""
    for key, types in old.items():
        if key not in new:
            yield f"{key} is gone"
            continue
        before, now = set(types) - {"null"}, set(new[key]) - {"null"}
        if before and now - before:
            yield f"{key} is {sorted(now)} instead of {sorted(before)}"
