import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.SSLSocket;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.internals.BrokerSecurityConfigs;
import org.apache.kafka.common.network.ConnectionMode;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;
import org.apache.kafka.common.security.ssl.SslFactory;

/**
 * Kafka's side of handshakes on this host. Each line of input has a command, a port and settings, with tabs between them.
 *
 * <p>"serve" answers with the port on which it accepts one client. It tells that client its user. "connect" answers with the user
 * that it is told. A failure is a line that begins with "refused".
 */
public class Handshakes {
    private static final InetAddress HERE = InetAddress.getLoopbackAddress();
    private static final Map<String, SslFactory> FACTORIES = new HashMap<>();

    public static void main(String[] arguments) throws Exception {
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = commands.readLine()) != null; ) {
            String[] parts = line.split("\t", 3);
            try {
                System.out.println(parts[0].equals("serve") ? serve(parts[2]) : connect(Integer.parseInt(parts[1]), parts[2]));
            } catch (Exception e) {
                System.out.println(("refused: " + e + ", " + e.getCause()).replace('\n', ' '));
            }
        }
    }

    private static String serve(String settings) throws Exception {
        SslFactory factory = factory(ConnectionMode.SERVER, BrokerSecurityConfigs.CONFIG_DEF, settings);
        ServerSocket listener = new ServerSocket(0, 1, HERE);
        Thread server = new Thread(() -> {
            try (listener; Socket socket = listener.accept(); SSLSocket tls = shakeHands(factory, socket)) {
                tls.getOutputStream().write((user(tls) + "\n").getBytes(StandardCharsets.UTF_8));
            } catch (Exception e) {
                // The client reports it.
            }
        });
        server.setDaemon(true);
        server.start();
        return Integer.toString(listener.getLocalPort());
    }

    private static String connect(int port, String settings) throws Exception {
        try (Socket socket = new Socket(HERE, port)) {
            SslFactory factory = factory(ConnectionMode.CLIENT, new ConfigDef().withClientSslSupport(), settings);
            SSLSocket tls = shakeHands(factory, socket);
            String user = new BufferedReader(new InputStreamReader(tls.getInputStream(), StandardCharsets.UTF_8)).readLine();
            return user == null ? "refused: the server has left" : user;
        }
    }

    private static SslFactory factory(ConnectionMode mode, ConfigDef known, String settings) {
        return FACTORIES.computeIfAbsent(mode + settings, key -> {
            Map<String, String> given = new HashMap<>();
            for (String setting : settings.split("\t")) {
                String[] pair = setting.split("=", 2);
                given.put(pair[0], pair[1]);
            }
            SslFactory factory = new SslFactory(mode);
            factory.configure(new HashMap<>(known.parse(given)));
            return factory;
        });
    }

    /** Kafka's engine has the parameters. A socket saves the loop around it. */
    private static SSLSocket shakeHands(SslFactory factory, Socket socket) throws Exception {
        SSLEngine engine = factory.createSslEngine("localhost", socket.getPort());
        DefaultSslEngineFactory engines = (DefaultSslEngineFactory) factory.sslEngineFactory();
        socket.setTcpNoDelay(true);
        SSLSocket tls = (SSLSocket) engines.sslContext().getSocketFactory().createSocket(socket, "localhost", socket.getPort(), true);
        tls.setUseClientMode(engine.getUseClientMode());
        tls.setSSLParameters(engine.getSSLParameters());
        tls.startHandshake();
        return tls;
    }

    private static String user(SSLSocket tls) {
        try {
            return tls.getSession().getPeerPrincipal().getName();
        } catch (SSLPeerUnverifiedException e) {
            return "ANONYMOUS";
        }
    }
}
