"""Single requests to Placement/Control, for states that a real job passes through too quickly."""
import cluster

FACTS, LIST, ACQUIRE, MOVE, RELEASE, DROP, BACKUP = range(1, 8)
RESTORE_BEGIN, RESTORE_FINISH, RESTORE_CANCEL = range(8, 11)
CONTINUOUS_BACKUP, FEED = 2, 3


def request(op, name="", kind=FEED):
    """A ControlRequest without an id. base/control/control.c has the layouts."""
    hold = bytes([len(name)]) + name.encode() + bytes([kind, 0, 0, 1, 0, 0, 0, 0, 0])
    body = bytes([1, op]) + hold + bytes([0, 1, 0, 0])
    return bytes([10, len(body)]) + body


def control(servers, op, name="", kind=FEED, user="root"):
    """Whether placement has done it."""
    from google.protobuf import empty_pb2, unknown_fields
    address = f"127.0.0.1:{servers.placement.port}"
    with cluster.grpc_channel(address, certs=servers.certs(user)) as channel:
        call = channel.unary_unary("/flotilla.v1.Placement/Control")
        answer = call(request(op, name, kind), timeout=30)
    fields = unknown_fields.UnknownFieldSet(empty_pb2.Empty.FromString(answer))
    return next(field.data for field in fields if field.field_number == 2)[1] == 0
