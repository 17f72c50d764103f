//! The broker's settings for authentication and TLS. Listeners can override most of them, so they have no fields.

use crate::setting::{Setting, rows};

pub(super) const SECURITY: &[Setting] = rows! {
    /// The SASL mechanisms with which clients may authenticate: GSSAPI, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER.
    list "sasl.enabled.mechanisms" = "GSSAPI", distinct, dynamic;
    /// The users of the PLAIN mechanism, as user_NAME=PASSWORD. Use the prefix listener.name.NAME.plain. before the setting's name.
    password "sasl.jaas.config", dynamic;
    /// The rules that map a Kerberos principal to a user name.
    list "sasl.kerberos.principal.to.local.rules" = "DEFAULT", distinct, dynamic;
    /// The Kerberos service name of the other nodes, which this node uses to authenticate to them with GSSAPI.
    string "sasl.kerberos.service.name", dynamic;
    /// For OAUTHBEARER: Kafka's OAuthBearerLoginCallbackHandler, or none.
    class "sasl.login.callback.handler.class";
    /// The timeout for connecting to the identity provider. Default: 10 seconds.
    int "sasl.login.connect.timeout.ms";
    /// The timeout for a response from the identity provider. Default: 10 seconds.
    int "sasl.login.read.timeout.ms";
    /// The fraction of its token's lifetime after which this broker requests a new token.
    double "sasl.login.refresh.window.factor" = "0.8", dynamic;
    /// The maximum backoff between failed requests for this broker's token.
    long "sasl.login.retry.backoff.max.ms" = "10000";
    /// The initial backoff after a failed request for this broker's token.
    long "sasl.login.retry.backoff.ms" = "100";
    /// The SASL mechanism with which this broker authenticates to controllers: GSSAPI, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER.
    string "sasl.mechanism.controller.protocol" = "GSSAPI";
    /// The SASL mechanism with which this broker authenticates to other brokers: GSSAPI, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER.
    string "sasl.mechanism.inter.broker.protocol" = "GSSAPI", dynamic;
    /// Accepts tokens for any audience if sasl.oauthbearer.expected.audience is empty.
    boolean "sasl.oauthbearer.allow.unverified.audience" = "false";
    /// Accepts tokens from any issuer if sasl.oauthbearer.expected.issuer is not set.
    boolean "sasl.oauthbearer.allow.unverified.issuer" = "false";
    /// This broker's client ID at the identity provider.
    string "sasl.oauthbearer.client.credentials.client.id";
    /// This broker's client secret at the identity provider.
    password "sasl.oauthbearer.client.credentials.client.secret";
    /// The maximum allowed difference between the clocks of the identity provider and the broker.
    int "sasl.oauthbearer.clock.skew.seconds" = "30";
    /// The accepted audiences. A token's aud claim must contain one of them.
    list "sasl.oauthbearer.expected.audience" = "", distinct;
    /// The required value of a token's iss claim.
    string "sasl.oauthbearer.expected.issuer";
    /// The interval at which the keys that verify tokens (JWKS) are refreshed.
    long "sasl.oauthbearer.jwks.endpoint.refresh.ms" = "3600000";
    /// The maximum backoff between failed requests to the JWKS endpoint.
    long "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms" = "10000";
    /// The initial backoff after a failed request to the JWKS endpoint.
    long "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms" = "100";
    /// The https, http or file URL of the keys that verify tokens (JWKS).
    string "sasl.oauthbearer.jwks.endpoint.url";
    /// Kafka's DefaultJwtRetriever, ClientCredentialsJwtRetriever or FileJwtRetriever.
    class "sasl.oauthbearer.jwt.retriever.class" = "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever";
    /// Kafka's DefaultJwtValidator or BrokerJwtValidator.
    class "sasl.oauthbearer.jwt.validator.class" = "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator";
    /// The scope that this broker requests for its token.
    string "sasl.oauthbearer.scope";
    /// The token claim that lists the scopes.
    string "sasl.oauthbearer.scope.claim.name" = "scope";
    /// The token claim that contains the user name.
    string "sasl.oauthbearer.sub.claim.name" = "sub";
    /// The https, http or file URL from which this broker gets its token to authenticate to other nodes.
    string "sasl.oauthbearer.token.endpoint.url";
    /// Only Kafka's built-in handler is supported. Use the listener and mechanism prefixes before the setting's name.
    class "sasl.server.callback.handler.class";
    /// The maximum size of a request before the client has authenticated.
    int "sasl.server.max.receive.size" = "524288";
    /// Allows a keystore that is set at run time to have a different subject (DN).
    boolean "ssl.allow.dn.changes" = "false";
    /// Allows a keystore that is set at run time to omit host names (SANs) that the old certificate has.
    boolean "ssl.allow.san.changes" = "false";
    /// The cipher suites that clients may use. Default: all suites that Ringlog supports.
    list "ssl.cipher.suites" = "", distinct, dynamic;
    /// Whether clients must present a certificate (mTLS): none, requested or required.
    string "ssl.client.auth" = "none", one_of(&["required", "requested", "none"]), dynamic;
    /// The TLS versions that clients may use. Versions before 1.2 are not supported.
    list "ssl.enabled.protocols" = "TLSv1.2,TLSv1.3", distinct, dynamic;
    /// An empty value disables host name verification for the certificates of other nodes.
    string "ssl.endpoint.identification.algorithm" = "https", dynamic;
    /// The password of the private key. Default: the keystore password.
    password "ssl.key.password", dynamic;
    /// The broker's certificate chain, in PEM format.
    password "ssl.keystore.certificate.chain", dynamic;
    /// The private key of the broker's certificate, in PEM format.
    password "ssl.keystore.key", dynamic;
    /// The file with the broker's certificate and its private key.
    string "ssl.keystore.location", dynamic;
    /// The password of the keystore.
    password "ssl.keystore.password", dynamic;
    /// The format of the keystore. Ringlog detects PEM, PKCS12, JKS and JCEKS automatically.
    string "ssl.keystore.type" = "JKS", dynamic;
    /// The rules that map the subject of a client certificate to a user name.
    string "ssl.principal.mapping.rules" = "DEFAULT";
    /// The CA certificates that verify clients, in PEM format.
    password "ssl.truststore.certificates", dynamic;
    /// The file with the CA certificates that verify clients and nodes. ssl.client.auth requires a truststore.
    string "ssl.truststore.location", dynamic;
    /// The password of the truststore.
    password "ssl.truststore.password", dynamic;
    /// The format of the truststore. Ringlog detects PEM, PKCS12, JKS and JCEKS automatically.
    string "ssl.truststore.type" = "JKS", dynamic;
};
