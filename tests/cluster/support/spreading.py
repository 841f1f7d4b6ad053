"""For tests of ranges that begin at reserved keys."""

from cluster import run, wait_until

RESERVED = "\\xff" * 4096


def shell(c, *words):
    """A command at the cluster's router, which must succeed."""
    code, out, err = run([*words, "--router", c.router_address])
    assert code == 0, f"{words} exited with {code}: {err}"
    return out.strip()


def reserved_ranges(c):
    return [r for r in c.admin("ranges")["ranges"]
            if r["start"].startswith(RESERVED) and r["start"] != RESERVED]


def split_reserved(c, count):
    """Halves the last range until so many begin at reserved keys, and returns those.

    A node hears of the setting no later than of the first order, since one answer has both."""
    c.admin("settings", "set", "spread-leases", "on")
    while len(reserved_ranges(c)) < count:
        before = c.admin("ranges")["ranges"]
        c.admin("operators", "add", "split", "--range", before[-1]["id"])
        wait_until("placement sees both halves",
                   lambda: len(c.admin("ranges")["ranges"]) > len(before), poll_s=0.1)
    c.wait_led()
    return reserved_ranges(c)
