"""The stories of the tour. Each follows one event of a trace through what it caused, and returns
a diagram. Where a step is not in the trace, it raises Missing: nothing is drawn that did not happen."""

from diagram import Diagram
from events import Event, require

UNCONTENDED_US_MAX = 20_000  # of prewrites that meet no lock
FAIL_OVER_US_MAX = 500_000
SPLIT_US_MAX = 500_000  # until the other router has learned of it


def ms(us):
    return f"{us / 1000:.2f} ms"


def appends_of(trace, leader, range_id, since_us, wanted):
    """The first entry that is `wanted`, and the appends that first took it to the followers."""
    appends = trace.all("append", since_us, host=leader, range=range_id,
                        where=lambda append: any(map(wanted, append.entries)))
    entry = next(filter(wanted, require(appends)[0].entries))
    return entry, [append for append in appends if append.at_us == appends[0].at_us]


def acknowledgement(trace, append, entry):
    return trace.response_to(append, where=lambda response: response.index >= entry.index)


def draw_client(diagram, trace, request, text):
    ask = trace.last("ask", 0, request.at_us, id=request.id)
    answer = trace.first("answer", request.at_us, id=request.id)
    diagram.message(Event(kind="ask", at_us=ask.at_us, host="client", to=ask.host), text, "client")
    diagram.message(Event(kind="answer", at_us=answer.at_us, host=ask.host, to="client"), "done", "client")
    return answer


def draw_sync(diagram, sync):
    diagram.note(sync.at_us, sync.host, f"fsync takes {ms(sync.end_us - sync.at_us)}", "disk")


def write(trace, request):
    require(trace.all("cluster", workers=1))  # else a sync may be another worker's
    require(request.what == "write" and not request.phase and trace.all("ask", id=request.id))
    leader, reply = request.to, trace.reply_to(request, done=True)
    grant = trace.first("grant", request.end_us, reply.at_us, to=leader,
                        where=lambda grant: 0 <= int(reply.ts) - int(grant.first) < grant.count)
    entry, appends = appends_of(trace, leader, request.range, grant.end_us,
                                lambda entry: any(command.ts == reply.ts for command in entry.commands))
    require(len(appends) == 2)
    diagram = Diagram("A write", {
        "client": "", request.host: "knows the leader", grant.host: "timestamp oracle",
        leader: f"leads range {request.range}", **{append.to: "follower" for append in appends}})
    draw_client(diagram, trace, request, f"write {request.id}")
    diagram.message(request, f"command for range {request.range}", "client")
    diagram.message(trace.last("timestamps", request.end_us, grant.at_us, host=leader, ask=grant.ask),
                    "timestamps?", "oracle")
    diagram.message(grant, "commit timestamp", "oracle")
    for append in appends:
        response = acknowledgement(trace, append, entry)
        diagram.message(append, f"append entry {entry.index}", "raft")
        draw_sync(diagram, trace.first("sync", append.end_us, response.at_us, host=append.to))
        diagram.message(response, f"has entry {entry.index}", "raft")
    draw_sync(diagram, trace.first("sync", appends[0].at_us, reply.at_us, host=leader))
    diagram.message(reply, "committed and applied: done", "client")
    return diagram


def draw_election(diagram, trace, elected, voter):
    between = {"host": elected.host, "to": voter, "range": elected.range, "term": elected.term}
    pre_vote = trace.last("pre_vote", 0, elected.at_us, **between)
    vote = trace.first("vote", pre_vote.at_us, elected.at_us, **between)
    diagram.message(pre_vote, f"pre-vote for term {elected.term}?", "raft")
    diagram.message(trace.response_to(pre_vote), "would vote", "raft")
    diagram.message(vote, f"vote in term {elected.term}?", "raft")
    granted = trace.response_to(vote)
    diagram.message(granted, "votes, after an fsync", "raft")
    entry, appends = appends_of(trace, elected.host, elected.range, granted.end_us,
                                lambda entry: entry.what == "empty")
    append = require([append for append in appends if append.to == voter])[0]
    diagram.note(append.at_us, elected.host, f"leads in term {elected.term}")
    diagram.message(append, f"append empty entry {entry.index}", "raft")
    diagram.message(acknowledgement(trace, append, entry), f"has entry {entry.index}", "raft")


def fail_over(trace, elected):
    old = trace.last("leader", 0, elected.at_us, range=elected.range, term=elected.term - 1)
    stop = trace.first("stop", old.at_us, elected.at_us, host=old.host)
    voter = trace.last("vote_response", stop.at_us, elected.at_us, to=elected.host,
                       range=elected.range, reject=False).host
    require(old.host not in (voter, elected.host))
    request = trace.first("request", elected.at_us, stop.at_us + FAIL_OVER_US_MAX, to=elected.host,
                          range=elected.range, what="write", phase=None)
    diagram = Diagram("A fail-over", {
        old.host: f"leads range {old.range} in term {old.term}", voter: "follower",
        elected.host: "follower, then leader", request.host: "has a client's write"})
    diagram.zero_us = stop.at_us
    diagram.message(trace.last("append", old.at_us, stop.at_us, host=old.host, to=elected.host,
                               range=old.range), "its last append", "raft")
    diagram.note(stop.at_us, old.host, "dies", "fault")
    draw_election(diagram, trace, elected, voter)
    diagram.message(request, f"command for range {request.range}", "client")
    diagram.message(trace.reply_to(request, done=True), "done", "client")
    return diagram


def draw_stale_router(diagram, trace, split_request, right):
    """Another router has not heard of the split, and asks the left half for a key of the right."""
    until_us = split_request.at_us + SPLIT_US_MAX
    refusal = trace.first("reply", right.at_us, until_us, host=split_request.to, code="stale epoch",
                          where=lambda reply: reply.to != split_request.host)
    stale = trace.last("request", split_request.at_us, refusal.at_us, host=refusal.to,
                       call=refusal.call, range=split_request.range, what="write", phase=None)
    again = trace.first("request", refusal.end_us, until_us, host=stale.host, to=stale.to,
                        id=require(stale.id), range=right.range)
    diagram.lanes = {stale.host: "knows the old range", **diagram.lanes}
    diagram.message(stale, f"write to range {stale.range}", "client")
    diagram.message(refusal, "stale epoch, and both halves", "fault")
    diagram.message(again, f"the same write to range {again.range}", "client")
    diagram.message(trace.reply_to(again, done=True), "done", "client")


def split(trace, request):
    require(request.what == "split")
    leader, reply = request.to, trace.reply_to(request, code="ok")
    until_us = request.at_us + SPLIT_US_MAX
    entry, appends = appends_of(trace, leader, request.range, request.end_us,
                                lambda entry: entry.what == "split")
    require(len(appends) == 2 and appends[0].at_us < reply.at_us)
    right = trace.first("span", request.end_us, until_us, host=leader, start=request.key)
    diagram = Diagram("A split", {
        request.host: "asks for the split", leader: f"leads range {request.range}",
        **{append.to: "follower" for append in appends}})
    diagram.message(request, f"split before {request.key}", "client")
    for append in appends:
        diagram.message(append, f"append entry {entry.index}: split", "raft")
        diagram.message(acknowledgement(trace, append, entry), f"has entry {entry.index}", "raft")
    for node in (leader, *(append.to for append in appends)):
        applied = trace.first("span", request.end_us, until_us, host=node, range=request.range,
                              end=request.key)
        diagram.note(applied.at_us, node, f"applies: ranges {request.range} and {right.range}")
    diagram.message(reply, "done", "client")
    require(not trace.all("vote", request.at_us, until_us, range=right.range))
    diagram.note(trace.first("leader", request.end_us, until_us, host=leader, range=right.range).at_us,
                 leader, f"leads range {right.range}, too")
    draw_stale_router(diagram, trace, request, right)
    return diagram


def draw_phase(diagram, trace, request):
    """One command of a transaction. Its round of consensus is drawn as one step."""
    answers = {"prewrite": "locked", "finish": "versions; outcome kept", "release": "versions",
               "forget": "forgotten"}
    entry, appends = appends_of(trace, request.to, request.range, request.end_us, lambda entry: any(
        (command.txn, command.phase) == (request.txn, request.phase) for command in entry.commands))
    diagram.message(request, f"{request.phase} in range {request.range}", "client")
    diagram.note(appends[0].at_us, request.to, f"replicates entry {entry.index}", "raft")
    diagram.message(trace.reply_to(request, code="ok"), answers[request.phase], "client")


def transaction(trace, finish):
    require(finish.phase == "finish")
    requests = trace.all("request", txn=finish.txn)
    require([request.phase for request in requests] == ["prewrite"] * 2 + ["finish", "release", "forget"])
    prewrites, release = requests[:2], requests[3]
    locked_us = max(trace.reply_to(request, done=True).end_us for request in prewrites)
    require(release.to != finish.to and locked_us - prewrites[0].at_us < UNCONTENDED_US_MAX)
    diagram = Diagram("A transaction", {
        "client": "", finish.host: "coordinator", finish.to: f"leads range {finish.range} (anchor)",
        release.to: f"leads range {release.range}"})
    diagram.note(locked_us, finish.host, "all locked: committed")
    named = require([request for request in prewrites if request.id])[0]
    require(draw_client(diagram, trace, named, f"write {named.id}").at_us == locked_us)
    for request in requests:
        draw_phase(diagram, trace, request)
    return diagram


# By the name of its picture: the story, the scenario to look in, the kind of event it begins at.
STORIES = {"write": (write, "calm", "request"), "transaction": (transaction, "calm", "request"),
           "fail-over": (fail_over, "machines", "leader"), "split": (split, "splits", "request")}
