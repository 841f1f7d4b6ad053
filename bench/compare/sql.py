"""The loads of `flotilla bench` in SQL: tables, pgbench's scripts, and what must hold afterwards.

Keys are integers, and only the forms of `bench payments` record their requests. Both favour
PostgreSQL.
"""

import dataclasses
import math
from collections.abc import Sequence

SCHEMA = """
create table kv (key bigint primary key, value text not null) with (fillfactor = 90);
create table counter (key bigint primary key, value bigint not null);
create table exposure (issuer bigint primary key, reserved bigint not null, most bigint not null)
    with (fillfactor = 10);
create table reservation (issuer bigint, id bigserial, amount bigint not null,
                          primary key (issuer, id));
alter sequence reservation_id_seq cache 1000;
create table hold (id bigint primary key, issuer bigint not null, amount bigint not null,
                   due timestamptz not null, confirmed boolean not null) with (fillfactor = 50);

-- Both insert first, so that the contended rows are locked as briefly as possible.
create function reserve(a bigint, to_a bigint) returns void language plpgsql as $$
begin
    insert into reservation (issuer, amount) values (a, to_a);
    update exposure set reserved = reserved + to_a where issuer = a and reserved + to_a <= most;
    if not found then raise 'over the limit'; end if;
end $$;

-- A reaper would need an index of open holds, which is spared here.
create function reserve_hold(new_id bigint) returns void language plpgsql as $$
begin
    insert into hold values (new_id, 0, 1, now() + '10 min', false);
    update exposure set reserved = reserved + 1 where issuer = 0 and reserved < most;
    if not found then raise 'over the limit'; end if;
end $$;

-- Each entry has the sum after it. The hot row is locked last, and so as briefly as possible.
create table entry (issuer bigint, id bigserial, amount bigint not null, sum bigint not null,
                    primary key (issuer, id));
create function pay(payer bigint, amount bigint) returns void language sql as $$
    with paid as (update exposure set reserved = reserved - amount where issuer = payer
                  returning issuer, reserved)
    insert into entry (issuer, amount, sum) select issuer, -amount, reserved from paid;
    with got as (update exposure set reserved = reserved + amount where issuer = 0
                 returning issuer, reserved)
    insert into entry (issuer, amount, sum) select issuer, amount, reserved from got;
$$;

-- Callers pass a < b, which rules out deadlocks.
create function reserve_two(a bigint, to_a bigint, b bigint, to_b bigint) returns void
language plpgsql as $$
begin
    insert into reservation (issuer, amount) values (a, to_a), (b, to_b);
    update exposure set reserved = reserved + to_a
        where issuer = a and abs(reserved + to_a) <= most;
    if not found then raise 'over the limit'; end if;
    update exposure set reserved = reserved + to_b
        where issuer = b and abs(reserved + to_b) <= most;
    if not found then raise 'over the limit'; end if;
end $$;
"""


def claim(fingerprint: str) -> str:
    """A repeat changes nothing, and another request under the same key is refused."""
    return f"""
    insert into request values (id, {fingerprint}) on conflict do nothing;
    if not found then
        perform from request where key = id and fingerprint = {fingerprint};
        if not found then raise 'mismatch'; end if;
        return;
    end if;"""


def book(account: str, delta: str, condition: str = "", table: str = "account") -> str:
    """One leg. It is spelled out in each function, because a call would cost time."""
    return f"""
    with booked as (update {table} set balance = balance + {delta}
                    where number = {account} {condition} returning balance)
    insert into journal (account, delta, sum, note)
        select {account}, {delta}, balance, id from booked;
    if not found then raise 'refused'; end if;"""


# The forms of `bench payments`. Accounts are locked in descending order, which rules out deadlocks,
# and so the hot account 0 is locked last.
SCHEMA += f"""
create table account (number bigint primary key, balance bigint not null check (balance >= 0),
                      frozen boolean not null default false) with (fillfactor = 50);
create table journal (account bigint, position bigserial, delta bigint not null,
                      sum bigint not null, note text not null, primary key (account, position));
alter sequence journal_position_seq cache 1000;
create table request (key text primary key, fingerprint text not null);
create table document (key text primary key, value text not null);

create function keyed_reservation(id text, amount bigint) returns void language plpgsql as $$
begin{claim("amount::text")}
    insert into document values (id, amount::text);
    update exposure set reserved = reserved + amount where issuer = 0 and reserved + amount <= most;
    if not found then raise 'over the limit'; end if;
end $$;

create function payment(id text, payer bigint, payee bigint, amount bigint) returns void
language plpgsql as $$
declare
    to_greater bigint := case when payer > payee then -amount else amount end;
begin{claim("concat_ws(' ', payer, payee, amount)")}
    {book("greatest(payer, payee)", "to_greater")}
    {book("least(payer, payee)", "-to_greater")}
end $$;

create function purchase(id text, payer bigint, payee bigint, courier bigint, amount bigint)
returns void language plpgsql as $$
declare
    leg record;
begin{claim("concat_ws(' ', payer, payee, courier, amount)")}
    insert into document values (id, rpad(amount::text, 100));
    for leg in select * from (values (payer, -amount, true), (payee, amount - 4, true),
                                     (courier, 3, false)) legs (party, delta, guarded)
               order by party desc loop
        {book("leg.party", "leg.delta", "and not (frozen and leg.guarded)")}
    end loop;
    {book("0", "1")}
end $$;
"""


def book_by_terms(account: str, delta: str) -> str:
    """A leg of a ledger is checked against the state, and the bound that it moves towards."""
    return book(account, delta, f"""and currency = unit and case when {delta} < 0
            then state = 'open' and (lowest is null or balance + {delta} >= lowest)
            else state <> 'closed' and (highest is null or balance + held + {delta} <= highest)
            end""", "ledger_account")


# The forms that call a ledger. The row of an id stays for good, and has the legs. A decline would
# be recorded by a second call, as in Flotilla, so that other transfers need no subtransaction.
SCHEMA += f"""
create table ledger_account (number bigint primary key, balance bigint not null,
                             held bigint not null default 0, currency text not null default 'EUR',
                             state text not null default 'open', lowest bigint default 0,
                             highest bigint) with (fillfactor = 50);

create function transfer(id text, payer bigint, payee bigint, amount bigint) returns void
language plpgsql as $$
declare
    unit constant text := 'EUR';
    to_greater bigint := case when payer > payee then -amount else amount end;
begin{claim("concat_ws(' ', payer, payee, amount)")}
    {book_by_terms("greatest(payer, payee)", "to_greater")}
    {book_by_terms("least(payer, payee)", "-to_greater")}
end $$;

create function ledger_purchase(id text, payer bigint, payee bigint, courier bigint, amount bigint)
returns void language plpgsql as $$
declare
    unit constant text := 'EUR';
    leg record;
begin{claim("concat_ws(' ', payer, payee, courier, amount)")}
    insert into document values (id, rpad(amount::text, 100));
    for leg in select * from (values (payer, -amount), (payee, amount - 4),
                                     (courier, 3)) legs (party, delta)
               order by party desc loop
        {book_by_terms("leg.party", "leg.delta")}
    end loop;
    {book_by_terms("0", "1")}
end $$;
"""

# A batch is one statement. It updates each account once, and checks the bounds only for that sum.
# The nested loop locks the accounts in order, which rules out deadlocks. pgbench has no arrays, so
# the server draws the transfers itself.
SCHEMA += """
create function transfer_batch(size int, last bigint) returns void language plpgsql
set enable_hashjoin = off set enable_mergejoin = off set work_mem = '64MB'
set plan_cache_mode = force_generic_plan as $$
declare
    entries bigint;
begin
    with drawn as (
        select (1e18 + random() * 8e18)::bigint + n id, 10 + (random() * 90)::bigint amount,
               1 + floor(random() * last)::bigint payer, floor(random() * (last - 1))::bigint step
        from generate_series(1, size) n),
    given as materialized (
        select id::text, amount, payer, 1 + (payer + step) % last payee from drawn),
    claimed as (insert into request select id, concat_ws(' ', payer, payee, amount) from given),
    netted as (
        select party, sum(delta::int) net, array_agg(id) ids, array_agg(delta) deltas
        from given, lateral (values (payer, -amount), (payee, amount)) legs (party, delta)
        group by party order by party),
    booked as (
        update ledger_account set balance = balance + net from netted
        where number = party and currency = 'EUR' and case when net < 0
            then state = 'open' and (lowest is null or balance + net >= lowest)
            else state <> 'closed' and (highest is null or balance + held + net <= highest) end
        returning party, balance - net opening, ids, deltas)
    insert into journal (account, delta, sum, note)
        select party, delta,
               opening + sum(delta::int) over (partition by party rows unbounded preceding), id
        from (select party, opening, unnest(ids) id, unnest(deltas) delta from booked) legs;
    get diagnostics entries = row_count;
    if entries <> 2 * size then raise 'refused'; end if;
end $$;
"""

PARTIES = r"""\set id random(1000000000000000000, 9000000000000000000)
\set amount random(10, 100)
\set payer random(1, {last})
\set payee 1 + (:payer + random(0, {last} - 2)) % {last}
"""
OPENING_BALANCE = 10**12
LOCKED_PAIR = r"""begin;
select min(value) filter (where key = 0) as a, min(value) filter (where key = 1) as b
    from (select * from counter where key in (0, 1) order by key for update) locked \gset
update counter set value = 1 + case key when 0 then :a::bigint else :b::bigint end
    where key in (0, 1);
commit;
"""
TRANSFER = r"""\set payer random(0, {issuers} - 1)
\set payee (:payer + random(1, {issuers} - 1)) % {issuers}
\set a least(:payer, :payee)
\set b greatest(:payer, :payee)
\set to_a case when :a = :payer then -:amount else :amount end
\set to_b -:to_a
select reserve_two(:a, :to_a, :b, :to_b);
"""
HOLD = r"""\set id random(1, 4000000000000000000)
select reserve_hold(:id);
update hold set confirmed = true where id = :id and not confirmed;
"""
GET = "select value as found from kv where key = :key \\gset\n"  # fails unless there is a row
UPDATE = "update kv set value = :value where key = :key;\n"
UPSERT = ("insert into kv values (:key, :value) "
          "on conflict (key) do update set value = excluded.value;\n")


@dataclasses.dataclass
class Work:
    script: str
    prepare: str  # removes what earlier loads have left
    check: str  # true if the data is right after {done} transactions


def option(options: Sequence[object], name: str) -> str:
    return str(options[options.index(name) + 1]) if name in options else "0"


def rank(count: int, exponent: float) -> str:
    """An expression that draws from 0 to count - 1. pgbench's random_zipfian takes no exponent
    below 1.001, so this is the inversion of bench/zipf.c, without the rejection of one draw in
    several hundred."""
    if not exponent:
        return f"random(0, {count - 1})"
    power, steps = 1 - exponent, 2**40
    first, last = 1.5**power - power, (count + 0.5)**power
    drawn = f"pow({first} + {(last - first) / steps} * random(0, {steps}), {1 / power})"
    return f"(least(int({drawn}), {count}) - 1)"  # pgbench's int() rounds


def scatter_factor(count: int) -> int:
    """As in bench/key_value.c, so that the same keys are popular."""
    factor = max(int(count * 0.6180339887), 1)
    while math.gcd(factor, count) != 1:
        factor += 1
    return factor


def key_value(workload: str, options: Sequence[object]) -> Work:
    keys = int(option(options, "--keys"))
    drawn = rank(keys, float(option(options, "--zipf")))
    write = GET + UPDATE if "--read-before-write" in options else UPDATE
    mixed = (f"\\if random(0, 99) < {option(options, '--read-percent')}\n"
             f"{GET}\\else\n{write}\\endif\n")
    script = {"put": UPSERT, "get": GET, "mixed": mixed}[workload]
    return Work(f"\\set key {drawn} * {scatter_factor(keys)} % {keys}\n{script}", "vacuum kv",
                "select exists (select from kv)")


def reservations(workload: str, options: Sequence[object]) -> Work:
    issuers = int(option(options, "--issuers"))
    drawn = rank(issuers, float(option(options, "--zipf")))
    script = {"hot-issuer": f"\\set a {drawn}\nselect reserve(:a, :amount);\n",
              "hot-pair": "select reserve_two(0, :amount, 1, :amount);\n",
              "bank": TRANSFER.format(issuers=issuers)}[workload]
    rows_each = 1 if workload == "hot-issuer" else 2
    check = f"""select sum(entries) = {rows_each} * {{done}}
            and bool_and(reserved = coalesce(total, 0) and abs(reserved) <= most)
            and sum(reserved) {'=' if workload == 'bank' else '>'} 0
        from exposure left join (select issuer, count(*) entries, sum(amount) total
                                 from reservation group by issuer) sums using (issuer)"""
    return Work(f"\\set amount random(1, 100)\n{script}",
                "truncate exposure, reservation; insert into exposure select i, 0, "
                f"{option(options, '--limit')} from generate_series(0, {issuers - 1}) i", check)


def payments(options: Sequence[object]) -> Work:
    form, last = option(options, "--form"), int(option(options, "--accounts")) - 1
    parties = PARTIES.format(last=last)
    empty = "truncate account, ledger_account, journal, request, document, exposure; "
    if form == "reservation":
        return Work(f"{parties}select keyed_reservation(:id, :amount);\n",
                    f"{empty}insert into exposure values (0, 0, 1e15)",
                    "select count(*) = {done} and {done} = (select count(*) from request) "
                    "and sum(value::bigint) = (select reserved from exposure) from document")
    table = "ledger_account" if form in ("transfer", "ledger-purchase") else "account"
    function = form.replace("-", "_")
    call, legs, orders = f"select {function}(:id, :payer, :payee, :amount);\n", 2, 0
    if form.endswith("purchase"):
        call, legs, orders = (f"\\set courier random(1, {last})\n"
                              f"select {function}(:id, :payer, :payee, :courier, :amount);\n", 4, 1)
    check = f"""select sum(entries) = {legs} * {{done}} and sum(total) = 0
            and bool_and(balance = {OPENING_BALANCE} + coalesce(total, 0))
            and (select count(*) from request) = {{done}}
            and (select count(*) from document) = {orders} * {{done}}
        from {table} left join (select account number, count(*) entries, sum(delta) total
                                from journal group by account) sums using (number)"""
    return Work(parties + call, f"{empty}insert into {table} select i, {OPENING_BALANCE} "
                f"from generate_series(0, {last}) i", check)


def work_of(workload: str, options: Sequence[object]) -> Work:
    """The equivalent of `flotilla bench WORKLOAD OPTIONS`."""
    if workload == "increment":
        return Work(LOCKED_PAIR, "truncate counter; insert into counter values (0, 0), (1, 0)",
                    "select count(*) = 2 from counter where value = {done}")
    if workload == "holds":
        return Work(HOLD, "truncate exposure, hold; insert into exposure values (0, 0, 1e15)",
                    "select reserved = {done} and {done} = (select count(*) from hold "
                    "where confirmed) from exposure")
    if workload == "payments":
        return payments(options)
    if workload == "pay":
        last = int(option(options, "--issuers")) - 1
        return Work(f"\\set payer random(1, {last})\n\\set amount random(1, 100)\n"
                    "select pay(:payer, :amount);\n",
                    "truncate exposure, entry; "
                    f"insert into exposure select i, 0, 0 from generate_series(0, {last}) i",
                    "select count(*) = 2 * {done} and sum(amount) = 0 from entry")
    if workload in ("put", "get", "mixed"):
        return key_value(workload, options)
    return reservations(workload, options)
