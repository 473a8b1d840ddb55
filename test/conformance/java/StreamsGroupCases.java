import java.util.List;
import java.util.Map;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData.*;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;

/** Streams groups (KIP-1071). Each case has one member whose topology repartitions a topic of two partitions into a store. */
final class StreamsGroupCases {
    private final Bench bench;
    private final String name;
    private final short version;
    private StreamsGroupHeartbeatResponseData last;

    static void addTo(Map<ApiKeys, Case> cases) {
        cases.put(ApiKeys.STREAMS_GROUP_HEARTBEAT, (bench, version) -> new StreamsGroupCases(bench, ApiKeys.STREAMS_GROUP_HEARTBEAT, version).heartbeat());
        cases.put(ApiKeys.STREAMS_GROUP_DESCRIBE, (bench, version) -> new StreamsGroupCases(bench, ApiKeys.STREAMS_GROUP_DESCRIBE, version).describe());
        cases.put(ApiKeys.STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, StreamsGroupCases::updateDescription);
    }

    private static String updateDescription(Bench bench, short version) throws Exception {
        var request = new StreamsGroupTopologyDescriptionUpdateRequestData().setGroupId("group").setMemberId("member");
        StreamsGroupTopologyDescriptionUpdateResponseData response = bench.ask(ApiKeys.STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, version, request);
        Check.error("a description", Errors.UNSUPPORTED_VERSION, response.errorCode());
        return "is refused, as by Kafka without a plug-in";
    }

    private StreamsGroupCases(Bench bench, ApiKeys api, short version) throws Exception {
        this.bench = bench;
        this.version = version;
        name = Bench.name(api, version);
        bench.configure(Bench.GROUP, name, "streams.initial.rebalance.delay.ms", "0");
        var changelog = new TopicInfo().setName(name + "-log").setTopicConfigs(List.of(new KeyValue().setKey("cleanup.policy").setValue("compact")));
        var topology = new Topology().setSubtopologies(List.of(
            new Subtopology().setSubtopologyId("0").setSourceTopics(List.of(name)).setRepartitionSinkTopics(List.of(name + "-by-key")),
            new Subtopology().setSubtopologyId("1").setRepartitionSourceTopics(List.of(new TopicInfo().setName(name + "-by-key")))
                .setStateChangelogTopics(List.of(changelog))));
        var join = request(0).setTopology(topology).setRebalanceTimeoutMs(60_000).setProcessId("process").setClientTags(List.of()).setActiveTasks(List.of())
            .setStandbyTasks(List.of()).setWarmupTasks(List.of());
        var byPattern = join.duplicate();
        byPattern.topology().subtopologies().get(0).setSourceTopicRegex(List.of("a.*"));
        Check.error("source topics by pattern", Errors.INVALID_REQUEST, send(byPattern).errorCode());
        last = send(join);
        Check.fine("joining", last.errorCode());
        Check.that("the source topic is missing", last.status().stream().anyMatch(status -> status.statusCode() == 1));
        bench.createTopic(name, 2);
        awaitTasks();
        // Kafka 4.4 fails on a member with an endpoint while the source topic is missing.
        send(request(-1));
        last = send(join.setUserEndpoint(new Endpoint().setHost("host").setPort(40_000)));
        awaitTasks();
    }

    private void awaitTasks() throws Exception {
        Bench.eventually("tasks", () -> {
            if (last.activeTasks() != null && last.activeTasks().size() == 2) return true;
            last = send(request(last.memberEpoch()));
            return false;
        });
    }

    private String heartbeat() throws Exception {
        for (var tasks : last.activeTasks()) Check.equal("tasks", 2, tasks.partitions().size());
        Check.equal("status", List.of(), last.status());
        Check.equal("partitions of the changelog", 2, bench.describe(name + "-log").partitions().size());
        Check.equal("its policy", "compact", bench.config(Bench.TOPIC, name + "-log", "cleanup.policy").value());
        var next = send(request(last.memberEpoch()).setEndpointInformationEpoch(-1).setShutdownApplication(true));
        var endpoint = Check.only("endpoints", next.partitionsByUserEndpoint());
        Check.equal("endpoint", List.of(40_000, 2), List.of(endpoint.userEndpoint().port(), endpoint.activePartitions().size()));
        Check.equal("shutdown", (byte) 4, Check.only("status", next.status()).statusCode());
        bench.configure(Bench.GROUP, name, "streams.rack.aware.assignment.tags", "zone");
        Bench.eventually("the status for a missing tag, from version 1 on", () -> {
            last = send(request(last.memberEpoch()));
            return last.status().stream().anyMatch(status -> status.statusCode() == 6) == (version >= 1);
        });
        Check.error("a later epoch", Errors.FENCED_MEMBER_EPOCH, send(request(99)).errorCode());
        Check.error("no topology", Errors.INVALID_REQUEST, send(request(0)).errorCode());
        Check.equal("leaving", -1, send(request(-1)).memberEpoch());
        Check.error("a member that left", Errors.UNKNOWN_MEMBER_ID, send(request(1)).errorCode());
        return "waits for the source topic, creates internal topics, assigns tasks; endpoints, shutdown, missing tags, fencing; refuses patterns";
    }

    private String describe() throws Exception {
        var request = new StreamsGroupDescribeRequestData().setGroupIds(List.of(name)).setIncludeTopologyDescription(version >= 1);
        StreamsGroupDescribeResponseData response = bench.ask(ApiKeys.STREAMS_GROUP_DESCRIBE, version, request);
        var group = Check.only("groups", response.groups());
        Check.equal("group", List.of("Stable", last.memberEpoch()), List.of(group.groupState(), group.groupEpoch()));
        if (version >= 1) Check.equal("assignor, description", "sticky 1", group.assignorName() + " " + group.topologyDescriptionStatus());
        Check.equal("changelog", 2, group.topology().subtopologies().get(1).stateChangelogTopics().get(0).partitions());
        var member = Check.only("members", group.members());
        Check.equal("member", List.of("process", 2), List.of(member.processId(), member.assignment().activeTasks().size()));
        Check.equal("target", member.assignment(), member.targetAssignment());
        response = bench.ask(ApiKeys.STREAMS_GROUP_DESCRIBE, version, request.setGroupIds(List.of(name + "-unknown")));
        Check.error("an unknown group", Errors.GROUP_ID_NOT_FOUND, response.groups().get(0).errorCode());
        return "a stable group with its topology and member, and an unknown one";
    }

    private StreamsGroupHeartbeatRequestData request(int epoch) {
        return new StreamsGroupHeartbeatRequestData().setGroupId(name).setMemberId("member").setMemberEpoch(epoch);
    }

    private StreamsGroupHeartbeatResponseData send(StreamsGroupHeartbeatRequestData request) throws Exception {
        return bench.ask(ApiKeys.STREAMS_GROUP_HEARTBEAT, version, request);
    }
}
