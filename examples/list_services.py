#!/usr/bin/python3
"""Lists a server's gRPC methods by reflection, then prints its health.

    list_services.py ADDRESS [CERTS_DIR]

Without CERTS_DIR the connection is plaintext."""

import sys
from collections.abc import Iterator

import grpc
import health_pb2 as health
import health_pb2_grpc
import reflection_pb2 as reflection
import reflection_pb2_grpc
from google.protobuf import descriptor_pb2

from transfer import connect


def ask(channel: grpc.Channel, **question: str) -> reflection.ServerReflectionResponse:
    stub = reflection_pb2_grpc.ServerReflectionStub(channel)
    request = reflection.ServerReflectionRequest(**question)
    return next(stub.ServerReflectionInfo(iter([request]), timeout=10))


def methods(channel: grpc.Channel, service_name: str) -> Iterator[str]:
    answer = ask(channel, file_containing_symbol=service_name)
    for encoded in answer.file_descriptor_response.file_descriptor_proto:
        file = descriptor_pb2.FileDescriptorProto.FromString(encoded)
        for service in file.service:
            if f"{file.package}.{service.name}" == service_name:
                yield from (method.name for method in service.method)


def main() -> str | None:
    """Returns the error message, if there is one."""
    if len(sys.argv) not in (2, 3):
        return __doc__
    try:
        with connect(*sys.argv[1:]) as channel:
            for service in ask(channel, list_services="*").list_services_response.service:
                print(f"{service.name}:", *methods(channel, service.name))
            stub = health_pb2_grpc.HealthStub(channel)
            status = stub.Check(health.HealthCheckRequest(), timeout=10).status
    except grpc.RpcError as error:
        return f"{sys.argv[1]}: {error.details()}"
    print("health:", health.HealthCheckResponse.ServingStatus.Name(status))
    return None


if __name__ == "__main__":
    sys.exit(main())
