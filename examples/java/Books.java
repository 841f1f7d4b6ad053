// Opens accounts, moves money and reads balances, with a plain stub of ledger.proto; see README.md.

import static java.util.concurrent.TimeUnit.MICROSECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import flotilla.v1.LedgerGrpc;
import flotilla.v1.LedgerGrpc.LedgerBlockingStub;
import flotilla.v1.LedgerProto.AccountResponse;
import flotilla.v1.LedgerProto.Balances;
import flotilla.v1.LedgerProto.Decline;
import flotilla.v1.LedgerProto.GetAccountRequest;
import flotilla.v1.LedgerProto.LedgerResult;
import flotilla.v1.LedgerProto.Leg;
import flotilla.v1.LedgerProto.NewTransfer;
import flotilla.v1.LedgerProto.OpenAccountRequest;
import flotilla.v1.LedgerProto.TransferRequest;
import flotilla.v1.LedgerProto.TransferResponse;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.Metadata;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Function;

public final class Books {
    private static final String LEDGER = "shop";
    private static final String USAGE = """
            usage: Books ADDRESS open ACCOUNT CURRENCY FLOOR
                   Books ADDRESS transfer ID PAYER PAYEE AMOUNT
                   Books ADDRESS balance ACCOUNT
            AMOUNT is a whole number above 0, in the currency's smallest unit.""";
    private static final long ATTEMPT_FIRST_S = 5;
    private static final long ATTEMPT_MAX_S = 600;
    private static final long BACK_OFF_FIRST_US = 50_000;
    private static final long BACK_OFF_MAX_US = 2_000_000;
    /** From Flotilla, these mean that no repeat helps. */
    private static final Set<Code> FINAL = Set.of(Code.INVALID_ARGUMENT, Code.PERMISSION_DENIED,
            Code.FAILED_PRECONDITION, Code.UNAUTHENTICATED, Code.UNIMPLEMENTED);

    private final LedgerBlockingStub stub;

    private Books(ManagedChannel channel) {
        stub = LedgerGrpc.newBlockingStub(channel);
    }

    /** This loop is the whole client. A ledger's call counts once, however often it is sent. */
    private <Answer> Answer untilAnswered(Function<LedgerBlockingStub, Answer> call)
            throws InterruptedException {
        long attemptS = ATTEMPT_FIRST_S;
        for (long backOffUs = BACK_OFF_FIRST_US;;
                backOffUs = Math.min(2 * backOffUs, BACK_OFF_MAX_US)) {
            try {
                return call.apply(stub.withDeadlineAfter(attemptS, SECONDS));
            } catch (StatusRuntimeException failure) {
                // Without a reason, the code is gRPC's or a proxy's, and says nothing of the call.
                Code code = failure.getStatus().getCode();
                if (FINAL.contains(code) && !trailer(failure, "flotilla-reason").isEmpty()) {
                    throw failure;
                }
                if (code == Code.DEADLINE_EXCEEDED) {
                    attemptS = Math.min(2 * attemptS, ATTEMPT_MAX_S);
                }
                System.err.println("repeating the call after " + code);
                String asked = trailer(failure, "flotilla-retry-after-us");
                MICROSECONDS.sleep((asked.matches("[0-9]{1,10}") ? Long.parseLong(asked) : 0)
                        + ThreadLocalRandom.current().nextLong(backOffUs / 2, backOffUs));
            }
        }
    }

    private static String trailer(StatusRuntimeException failure, String name) {
        var key = Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
        Metadata trailers = failure.getTrailers();
        return trailers != null && trailers.containsKey(key) ? trailers.get(key) : "";
    }

    private int open(String id, String currency, String floor) throws InterruptedException {
        OpenAccountRequest request = OpenAccountRequest.newBuilder()
                .setLedger(LEDGER).setId(id).setCurrency(currency).setFloor(floor).build();
        AccountResponse answer = untilAnswered(ledger -> ledger.openAccount(request));
        return answer.getResult() == LedgerResult.LEDGER_RESULT_DONE
                ? report(0, answer.getReplayed() ? "opened before" : "opened")
                : report(1, "refused: " + answer.getText());
    }

    private int transfer(String id, String payer, String payee, String amount)
            throws InterruptedException {
        TransferRequest request = TransferRequest.newBuilder()
                .setLedger(LEDGER)
                .setTransfer(NewTransfer.newBuilder()
                        .setId(id)
                        .addLegs(Leg.newBuilder().setAccount(payer).setAmount("-" + amount))
                        .addLegs(Leg.newBuilder().setAccount(payee).setAmount(amount)))
                .build();
        TransferResponse answer = untilAnswered(ledger -> ledger.transfer(request));
        Decline decline = answer.getDecline();
        return switch (answer.getResult()) {
            case LEDGER_RESULT_DONE -> report(0, answer.getReplayed() ? "paid before" : "paid");
            case LEDGER_RESULT_DECLINED ->
                    report(1, "declined: " + decline.getCause() + " " + decline.getAccount());
            default -> report(1, "refused: " + answer.getText());
        };
    }

    private int balance(String id) throws InterruptedException {
        var request = GetAccountRequest.newBuilder().setLedger(LEDGER).setId(id).build();
        AccountResponse answer = untilAnswered(ledger -> ledger.getAccount(request));
        if (answer.getResult() != LedgerResult.LEDGER_RESULT_DONE) {
            return report(1, "refused: " + answer.getText());
        }
        Balances balances = answer.getAccount().getBalances();
        return balances.getExact()
                ? report(0, balances.getAvailable() + " available, " + balances.getHeld() + " held")
                : report(1, "not exact: the balance may be incomplete, as during an import");
    }

    private int run(String[] args) throws InterruptedException {
        if (args[1].equals("open") && args.length == 5) {
            return open(args[2], args[3], args[4]);
        }
        if (args[1].equals("transfer") && args.length == 6 && args[5].matches("[1-9][0-9]*")) {
            return transfer(args[2], args[3], args[4], args[5]);
        }
        return args[1].equals("balance") && args.length == 3 ? balance(args[2]) : report(2, USAGE);
    }

    private static int report(int exitCode, String text) {
        (exitCode == 0 ? System.out : System.err).println(text);
        return exitCode;
    }

    public static void main(String[] args) throws InterruptedException {
        if (args.length < 2) {
            System.exit(report(2, USAGE));
        }
        ManagedChannel channel = connect(args[0]);
        int exitCode;
        try {
            exitCode = new Books(channel).run(args);
        } catch (StatusRuntimeException failure) {
            exitCode = report(3, "rejected: " + failure.getMessage());
        } finally {
            channel.shutdownNow();
        }
        System.exit(exitCode);
    }

    /** Operators see this program's calls under the name in the header. */
    private static ManagedChannel connect(String address) {
        var key = Metadata.Key.of("flotilla-client-name", Metadata.ASCII_STRING_MARSHALLER);
        var headers = new Metadata();
        headers.put(key, "Books");
        return ManagedChannelBuilder.forTarget(address).usePlaintext()
                .intercept(MetadataUtils.newAttachHeadersInterceptor(headers)).build();
    }
}
