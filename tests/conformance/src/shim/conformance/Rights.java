package conformance;

import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DescribeUserScramCredentialsRequestData;
import org.apache.kafka.common.message.DescribeUserScramCredentialsResponseData.DescribeUserScramCredentialsResult;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.CreateAclsResponse;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.common.requests.DescribeAclsRequest;
import org.apache.kafka.common.requests.DescribeAclsResponse;
import org.apache.kafka.common.requests.DescribeDelegationTokenRequest;
import org.apache.kafka.common.requests.DescribeDelegationTokenResponse;
import org.apache.kafka.common.requests.DescribeUserScramCredentialsRequest;
import org.apache.kafka.common.requests.DescribeUserScramCredentialsResponse;
import org.apache.kafka.common.security.scram.ScramCredential;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;

/** The ACLs, users and tokens that tests look up and change inside a node, through a broker's requests for them. */
final class Rights {
    private Rights() {
    }

    @SuppressWarnings("unchecked")
    static Plugin<Authorizer> authorizer(Node broker) {
        return Plugin.wrapInstance(Face.of(Authorizer.class, "authorizer of " + broker, Map.of(
            "acls", filter -> acls(broker, (AclBindingFilter) filter[0]),
            "createAcls", asked -> create(broker, (List<AclBinding>) asked[1]),
            "deleteAcls", asked -> delete(broker, (List<AclBindingFilter>) asked[1]))), null, Security.AUTHORIZER);
    }

    static List<AclBinding> acls(Node broker, AclBindingFilter filter) throws IOException {
        DescribeAclsResponse answer = (DescribeAclsResponse) broker.ask(new DescribeAclsRequest.Builder(filter).build());
        answer.error().error().maybeThrow();
        return DescribeAclsResponse.aclBindings(answer.acls());
    }

    private static List<CompletableFuture<AclCreateResult>> create(Node broker, List<AclBinding> acls) throws IOException {
        CreateAclsRequestData request = new CreateAclsRequestData().setCreations(acls.stream().map(CreateAclsRequest::aclCreation).toList());
        CreateAclsResponse answer = (CreateAclsResponse) broker.ask(new CreateAclsRequest.Builder(request).build());
        answer.results().forEach(result -> Errors.forCode(result.errorCode()).maybeThrow());
        return acls.stream().map(acl -> CompletableFuture.completedFuture(AclCreateResult.SUCCESS)).toList();
    }

    private static List<CompletableFuture<AclDeleteResult>> delete(Node broker, List<AclBindingFilter> filters) throws IOException {
        DeleteAclsRequestData request = new DeleteAclsRequestData().setFilters(filters.stream().map(DeleteAclsRequest::deleteAclsFilter).toList());
        DeleteAclsResponse answer = (DeleteAclsResponse) broker.ask(new DeleteAclsRequest.Builder(request).build());
        answer.filterResults().forEach(result -> Errors.forCode(result.errorCode()).maybeThrow());
        return answer.filterResults().stream().map(result -> CompletableFuture.completedFuture(new AclDeleteResult(result.matchingAcls().stream()
            .map(acl -> new AclDeleteResult.AclBindingDeleteResult(DeleteAclsResponse.aclBinding(acl))).toList()))).toList();
    }

    static DelegationTokenCache tokens(Node broker) {
        return Face.of(DelegationTokenCache.class, "tokens of " + broker, Map.of("tokens", none -> {
            DescribeDelegationTokenResponse answer = (DescribeDelegationTokenResponse) broker.ask(new DescribeDelegationTokenRequest.Builder(null).build());
            answer.error().maybeThrow();
            return answer.tokens().stream().map(token -> token.tokenInfo()).toList();
        }));
    }

    /** The users, without their keys. Tests keep the result while they wait for a user, so it is taken when all brokers agree. */
    static CredentialProvider users(Node broker, Cluster cluster) throws IOException {
        cluster.until("the brokers have the same users", () -> {
            Set<Object> said = new HashSet<>();
            for (Node node : cluster.alive()) {
                said.add(describeUsers(node));
            }
            return said.size() < 2;
        });
        CredentialProvider users = new CredentialProvider(List.of("SCRAM-SHA-256", "SCRAM-SHA-512"), null);
        byte[] none = new byte[0];
        describeUsers(broker).forEach(user -> user.credentialInfos().forEach(info ->
            users.updateCredential(ScramMechanism.fromType(info.mechanism()), user.user(), new ScramCredential(none, none, none, info.iterations()))));
        return users;
    }

    private static List<DescribeUserScramCredentialsResult> describeUsers(Node broker) throws IOException {
        DescribeUserScramCredentialsRequest request = new DescribeUserScramCredentialsRequest.Builder(new DescribeUserScramCredentialsRequestData()).build();
        return ((DescribeUserScramCredentialsResponse) broker.ask(request)).data().results();
    }
}
