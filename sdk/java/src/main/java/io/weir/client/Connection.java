package io.weir.client;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.SocketTimeoutException;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import org.jspecify.annotations.Nullable;

/** A connection to a node, which carries one call at a time. Any thread may close it. */
final class Connection {
    /** An answer may have this size, and 128 times that of its request besides. Rules have up to 3 MiB. */
    private static final int BASE_ANSWER_SIZE = 4 << 20;

    private static final int MAX_ANSWER_SIZE = 32 << 20;

    private final Socket plain = new Socket(Proxy.NO_PROXY);
    private final ReplyParser parser = new ReplyParser();
    private Socket socket = plain;

    /** When {@link Node#closeExpired} closes it. A socket's own timeout covers no write, and only one read. */
    volatile double expires;

    final double opened = Time.now();

    /** When its last call ended. */
    double idleSince;

    Connection(double expires) {
        this.expires = expires;
    }

    void connect(InetSocketAddress address, double until) throws IOException {
        plain.setTcpNoDelay(true);
        plain.connect(address, Time.timeoutUntil(until));
    }

    void startTls(SSLContext tls, String host, double until) throws IOException {
        SSLSocket secure = (SSLSocket) tls.getSocketFactory().createSocket(plain, host, plain.getPort(), true);
        SSLParameters parameters = secure.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        secure.setSSLParameters(parameters);
        secure.setSoTimeout(Time.timeoutUntil(until));
        secure.startHandshake();
        socket = secure;
    }

    void write(byte[] request) throws IOException {
        parser.reset((int) Math.min(BASE_ANSWER_SIZE + 128L * request.length, MAX_ANSWER_SIZE));
        socket.getOutputStream().write(request);
    }

    /** Returns the response, or null if it is not whole in time. A further call then goes on reading it. */
    @Nullable
    Reply read(double until) throws IOException {
        Reply reply = null;
        try {
            while (reply == null && Time.now() < until) {
                socket.setSoTimeout(Time.timeoutUntil(until));
                reply = parser.read(socket.getInputStream());
            }
            return reply;
        } catch (SocketTimeoutException e) {
            return null;
        }
    }

    /** Reports whether the node has closed this idle connection. If it has not, that takes a millisecond. */
    boolean isStale() {
        try {
            socket.setSoTimeout(1);
            var _ = socket.getInputStream().read();
            return true;
        } catch (IOException e) {
            return !(e instanceof SocketTimeoutException);
        }
    }

    /** Closes the socket below TLS, whose own close could block. */
    void close() {
        try {
            plain.close();
        } catch (IOException e) {
            ErrorLog.LOGGER.log(System.Logger.Level.DEBUG, "weir: closing a connection has failed", e);
        }
    }
}
