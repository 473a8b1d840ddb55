import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;

/** Authentication and users. The listener has no SASL; other tests authenticate. */
final class SecurityCases {
    private static final byte SCRAM_SHA_256 = 1;

    private SecurityCases() {}

    static void addTo(Map<ApiKeys, Case> cases) {
        cases.put(ApiKeys.SASL_HANDSHAKE, SecurityCases::saslHandshake);
        cases.put(ApiKeys.SASL_AUTHENTICATE, SecurityCases::saslAuthenticate);
        cases.put(ApiKeys.DESCRIBE_CLIENT_QUOTAS, SecurityCases::describeClientQuotas);
        cases.put(ApiKeys.ALTER_CLIENT_QUOTAS, SecurityCases::alterClientQuotas);
        cases.put(ApiKeys.ALTER_USER_SCRAM_CREDENTIALS, SecurityCases::alterUserScramCredentials);
        cases.put(ApiKeys.DESCRIBE_USER_SCRAM_CREDENTIALS, SecurityCases::describeUserScramCredentials);
    }

    private static String saslHandshake(Bench bench, short version) throws Exception {
        SaslHandshakeResponseData response = bench.ask(ApiKeys.SASL_HANDSHAKE, version, new SaslHandshakeRequestData().setMechanism("PLAIN"));
        Check.error("a listener without SASL", Errors.ILLEGAL_SASL_STATE, response.errorCode());
        return "ILLEGAL_SASL_STATE on a listener without SASL";
    }

    private static String saslAuthenticate(Bench bench, short version) throws Exception {
        SaslAuthenticateResponseData response = bench.ask(ApiKeys.SASL_AUTHENTICATE, version, new SaslAuthenticateRequestData().setAuthBytes(new byte[] {1}));
        Check.error("a listener without SASL", Errors.ILLEGAL_SASL_STATE, response.errorCode());
        return "ILLEGAL_SASL_STATE on a listener without SASL";
    }

    private static void alterQuota(Bench bench, short version, String user, double rate) throws Exception {
        AlterClientQuotasRequestData.EntryData entry = new AlterClientQuotasRequestData.EntryData();
        entry.entity().add(new AlterClientQuotasRequestData.EntityData().setEntityType("user").setEntityName(user));
        entry.ops().add(new AlterClientQuotasRequestData.OpData().setKey("producer_byte_rate").setValue(rate).setRemove(rate == 0));
        AlterClientQuotasRequestData request = new AlterClientQuotasRequestData();
        request.entries().add(entry);
        AlterClientQuotasResponseData response = bench.ask(ApiKeys.ALTER_CLIENT_QUOTAS, version, request);
        Check.fine("AlterClientQuotas", Check.only("entries", response.entries()).errorCode());
    }

    private static String alterClientQuotas(Bench bench, short version) throws Exception {
        String user = Bench.name(ApiKeys.ALTER_CLIENT_QUOTAS, version);
        alterQuota(bench, version, user, 1000);
        alterQuota(bench, version, user, 0);
        return "a quota set and removed";
    }

    private static String describeClientQuotas(Bench bench, short version) throws Exception {
        String user = Bench.name(ApiKeys.DESCRIBE_CLIENT_QUOTAS, version);
        alterQuota(bench, version, user, 1000);
        DescribeClientQuotasRequestData request = new DescribeClientQuotasRequestData().setStrict(true);
        request.components().add(new DescribeClientQuotasRequestData.ComponentData().setEntityType("user").setMatchType((byte) 0).setMatch(user));
        // Kafka applies a change after it has answered.
        Bench.eventually("the quota", () -> {
            DescribeClientQuotasResponseData early = bench.ask(ApiKeys.DESCRIBE_CLIENT_QUOTAS, version, request);
            return !early.entries().isEmpty();
        });
        DescribeClientQuotasResponseData response = bench.ask(ApiKeys.DESCRIBE_CLIENT_QUOTAS, version, request);
        Check.fine("DescribeClientQuotas", response.errorCode());
        Check.equal("rate", 1000.0, Check.only("values", Check.only("entries", response.entries()).values()).value());
        alterQuota(bench, version, user, 0);
        return "the quota of a user";
    }

    private static void create(Bench bench, short version, String user) throws Exception {
        byte[] salt = "0123456789abcdef".getBytes(StandardCharsets.US_ASCII);
        AlterUserScramCredentialsRequestData request = new AlterUserScramCredentialsRequestData();
        request.upsertions().add(new AlterUserScramCredentialsRequestData.ScramCredentialUpsertion().setName(user).setMechanism(SCRAM_SHA_256)
            .setIterations(4096).setSalt(salt).setSaltedPassword(new byte[32]));
        AlterUserScramCredentialsResponseData response = bench.ask(ApiKeys.ALTER_USER_SCRAM_CREDENTIALS, version, request);
        Check.fine(user, Check.only("results", response.results()).errorCode());
    }

    private static String alterUserScramCredentials(Bench bench, short version) throws Exception {
        String user = Bench.name(ApiKeys.ALTER_USER_SCRAM_CREDENTIALS, version);
        create(bench, version, user);
        AlterUserScramCredentialsRequestData request = new AlterUserScramCredentialsRequestData();
        request.deletions().add(new AlterUserScramCredentialsRequestData.ScramCredentialDeletion().setName(user).setMechanism(SCRAM_SHA_256));
        AlterUserScramCredentialsResponseData deleted = bench.ask(ApiKeys.ALTER_USER_SCRAM_CREDENTIALS, version, request);
        Check.fine("deleting", Check.only("results", deleted.results()).errorCode());
        AlterUserScramCredentialsResponseData again = bench.ask(ApiKeys.ALTER_USER_SCRAM_CREDENTIALS, version, request);
        Check.error("deleting again", Errors.RESOURCE_NOT_FOUND, Check.only("results", again.results()).errorCode());
        return "a user created and deleted; an unknown one refused";
    }

    private static String describeUserScramCredentials(Bench bench, short version) throws Exception {
        String user = Bench.name(ApiKeys.DESCRIBE_USER_SCRAM_CREDENTIALS, version);
        create(bench, bench.newest.get(ApiKeys.ALTER_USER_SCRAM_CREDENTIALS), user);
        DescribeUserScramCredentialsRequestData request = new DescribeUserScramCredentialsRequestData();
        request.setUsers(java.util.List.of(new DescribeUserScramCredentialsRequestData.UserName().setName(user)));
        Bench.eventually("the user", () -> {
            DescribeUserScramCredentialsResponseData early = bench.ask(ApiKeys.DESCRIBE_USER_SCRAM_CREDENTIALS, version, request);
            return early.results().get(0).errorCode() == 0;
        });
        DescribeUserScramCredentialsResponseData response = bench.ask(ApiKeys.DESCRIBE_USER_SCRAM_CREDENTIALS, version, request);
        var info = Check.only("credentials", Check.only("users", response.results()).credentialInfos());
        Check.equal("iterations", 4096, info.iterations());
        return "the mechanism and the iterations";
    }
}
