// Reserves an amount against an issuer's limit, once, however often it runs with the same key.
// It uses stubs that are generated from kv.proto; see README.md.

import static com.google.protobuf.ByteString.copyFromUtf8;
import static java.util.concurrent.TimeUnit.MICROSECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import flotilla.v1.KeyValueGrpc;
import flotilla.v1.Kv;
import io.grpc.Deadline;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.Metadata;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadLocalRandom;

public final class Reserve {
    private static final long LIMIT = 5_000_000;
    private static final long BACK_OFF_FIRST_US = 50_000;
    private static final long BACK_OFF_MAX_US = 2_000_000;
    /** From Flotilla, these mean that the attempt changed nothing, and that no retry helps. */
    private static final Set<Code> REJECTIONS = Set.of(Code.INVALID_ARGUMENT,
            Code.PERMISSION_DENIED, Code.UNIMPLEMENTED, Code.FAILED_PRECONDITION);

    /** The write is neither done nor refused. If in doubt, it may be applied, even later. */
    static final class Unsettled extends Exception {
        private static final long serialVersionUID = 1;
        final boolean inDoubt;

        Unsettled(boolean inDoubt, StatusRuntimeException last) {
            super(last.getMessage(), last);
            this.inDoubt = inDoubt;
        }
    }

    /**
     * Repeats the request until it is done or refused, which its idempotency key makes safe.
     * An attempt that is overdue goes on beside the next. An interrupt leaves the outcome unknown.
     */
    static Kv.WriteResponse write(KeyValueGrpc.KeyValueFutureStub store, Kv.WriteRequest request,
            long seconds) throws Unsettled, InterruptedException {
        Set<Future<Kv.WriteResponse>> running = new HashSet<>();
        try {
            return race(store, request, Deadline.after(seconds, SECONDS), running);
        } finally {
            running.forEach(attempt -> attempt.cancel(true));
        }
    }

    private static Kv.WriteResponse race(KeyValueGrpc.KeyValueFutureStub store,
            Kv.WriteRequest request, Deadline end, Set<Future<Kv.WriteResponse>> running)
            throws Unsettled, InterruptedException {
        BlockingQueue<Future<Kv.WriteResponse>> ended = new LinkedBlockingQueue<>();
        long backOffUs = BACK_OFF_FIRST_US;
        long waitUs = 0; // until the next attempt
        boolean inDoubt = false;
        while (true) {
            Future<Kv.WriteResponse> attempt = ended.poll(waitUs, MICROSECONDS);
            if (attempt == null) {
                var next = store.withDeadline(end).write(request);
                next.addListener(() -> ended.add(next), Runnable::run);
                running.add(next);
                // One silent attempt must not take all the time, but two are enough.
                waitUs = running.size() == 1 ? end.timeRemaining(MICROSECONDS) / 2 : Long.MAX_VALUE;
                continue;
            }
            running.remove(attempt);
            try {
                return attempt.get();
            } catch (ExecutionException wrapped) {
                var failure = (StatusRuntimeException) wrapped.getCause();
                // Without a reason, the code is gRPC's or a proxy's, and says nothing about the
                // write: a proxy's 404 arrives as UNIMPLEMENTED, and its 403 as PERMISSION_DENIED.
                Code code = failure.getStatus().getCode();
                String reason = trailer(failure, "flotilla-reason");
                boolean rejected = !reason.isEmpty() && REJECTIONS.contains(code);
                boolean loggedOut = !reason.isEmpty() && code == Code.UNAUTHENTICATED;
                // A failure speaks only for its own attempt, so none removes an earlier doubt.
                inDoubt |= !rejected && !reason.equals("NOT_WRITTEN");

                String asked = trailer(failure, "flotilla-retry-after-us");
                long pauseUs = (asked.matches("[0-9]{1,18}") ? Long.parseLong(asked) : 0)
                        + ThreadLocalRandom.current().nextLong(backOffUs / 2, backOffUs);
                boolean isTooLate = pauseUs >= end.timeRemaining(MICROSECONDS);
                if (rejected || loggedOut || isTooLate && running.isEmpty()) {
                    throw new Unsettled(inDoubt || !running.isEmpty(), failure);
                }
                waitUs = isTooLate ? Long.MAX_VALUE : pauseUs;
                backOffUs = Math.min(2 * backOffUs, BACK_OFF_MAX_US);
            }
        }
    }

    private static String trailer(StatusRuntimeException failure, String name) {
        var key = Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
        Metadata trailers = failure.getTrailers();
        return trailers != null && trailers.containsKey(key) ? trailers.get(key) : "";
    }

    private static Kv.WriteRequest reservation(String issuer, String key, long amount) {
        return Kv.WriteRequest.newBuilder()
                .setIdempotencyKey(copyFromUtf8(key))
                .setFingerprint(copyFromUtf8(issuer + " " + amount))
                .addOperations(Kv.Operation.newBuilder()
                        .setKey(copyFromUtf8("issuer/" + issuer + "/exposure"))
                        .setAdd(Kv.Add.newBuilder().setDelta(amount)
                                .setMaximum(Kv.Bound.newBuilder().setValue(LIMIT))))
                .addOperations(Kv.Operation.newBuilder()
                        .setKey(copyFromUtf8("issuer/" + issuer + "/reservation/" + key))
                        .setInsert(copyFromUtf8(Long.toString(amount))))
                .build();
    }

    private static int run(String[] args) throws InterruptedException {
        String seconds = args.length == 5 ? args[4] : "30";
        if (args.length < 4 || args.length > 5 || args[2].isEmpty() // an empty key is no key
                || !args[3].matches("[1-9][0-9]{0,17}") || !seconds.matches("[1-9][0-9]{0,4}")) {
            return report(2, "usage: Reserve ADDRESS ISSUER KEY AMOUNT [SECONDS]\n"
                    + "AMOUNT and SECONDS are whole numbers above 0.");
        }
        Kv.WriteRequest request = reservation(args[1], args[2], Long.parseLong(args[3]));
        ManagedChannel channel = connect(args[0]);
        try {
            Kv.WriteResponse answer =
                    write(KeyValueGrpc.newFutureStub(channel), request, Long.parseLong(seconds));
            return switch (answer.getRefusal()) {
                case REFUSAL_NONE -> report(0, "reserved" + (answer.getReplayed() ? " before" : "")
                        + (answer.getNumbersCount() == 0 ? "" // a very late repeat may have none
                                : "; the exposure became " + answer.getNumbers(0)));
                case REFUSAL_BOUND ->
                        report(1, "over the limit; the exposure was " + answer.getNumber());
                default -> report(1, "refused: " + answer.getText());
            };
        } catch (Unsettled failure) {
            return failure.inDoubt
                    ? report(4, "unknown; run it again with the same key: " + failure.getMessage())
                    : report(3, "not done by this run: " + failure.getMessage());
        } finally {
            channel.shutdownNow();
        }
    }

    private static int report(int exitCode, String text) {
        (exitCode == 0 ? System.out : System.err).println(text);
        return exitCode;
    }

    public static void main(String[] args) throws InterruptedException {
        System.exit(run(args));
    }

    /** Operators see this program's calls under the name in the header. */
    private static ManagedChannel connect(String address) {
        var key = Metadata.Key.of("flotilla-client-name", Metadata.ASCII_STRING_MARSHALLER);
        var headers = new Metadata();
        headers.put(key, "Reserve");
        return ManagedChannelBuilder.forTarget(address).usePlaintext()
                .intercept(MetadataUtils.newAttachHeadersInterceptor(headers)).build();
    }
}
