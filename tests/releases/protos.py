"""Messages, fields, enums and methods, as protoc reads them from a source tree."""

import subprocess
import tempfile

from google.protobuf import descriptor_pb2

import catalog

Field = descriptor_pb2.FieldDescriptorProto


def _enums(scope, enums):
    for enum in enums:
        for value in enum.value:
            yield f"{scope}.{enum.name}.{value.name}", value.number


def _messages(scope, messages):
    for message in messages:
        name = f"{scope}.{message.name}"
        yield name, "message"
        for field in message.field:
            words = [field.type_name or Field.Type.Name(field.type), "=", str(field.number)]
            if field.label == Field.LABEL_REPEATED:
                words.insert(0, "repeated")
            if field.HasField("oneof_index"):
                words += ["in", message.oneof_decl[field.oneof_index].name]
            yield f"{name}.{field.name}", " ".join(words)
        yield from _enums(name, message.enum_type)
        yield from _messages(name, message.nested_type)


def _file(file):
    yield file.name, file.package
    yield from _enums(file.package, file.enum_type)
    yield from _messages(file.package, file.message_type)
    for service in file.service:
        for method in service.method:
            yield (f"/{file.package}.{service.name}/{method.name}",
                   f"{'stream ' * method.client_streaming}{method.input_type} returns "
                   f"{'stream ' * method.server_streaming}{method.output_type}")


def observe(tree):
    """{"flotilla.v1.GetRequest.key": "TYPE_BYTES = 1", ...}"""
    root = tree / "rpc/proto"
    with tempfile.NamedTemporaryFile() as out:
        subprocess.run(["protoc", f"-I{root}", f"--descriptor_set_out={out.name}",
                        *sorted(root.glob("flotilla/**/*.proto")), *root.glob("etcd/*.proto")],
                       check=True)
        files = descriptor_pb2.FileDescriptorSet.FromString(out.read()).file
    return dict(fact for file in files for fact in _file(file))


breaks = catalog.differences
