package io.weir.client;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.util.Arrays;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/** Collects one response of HTTP/1.1 after another, in bounded memory. A read that times out can be resumed. */
final class ReplyParser {
    private static final int USUAL_SIZE = 32 << 10;
    private static final int MAX_HEAD = 16 << 10;

    private byte[] buffer = new byte[USUAL_SIZE];
    private int maxSize;
    private int filled;

    /** The start of the bytes that are not parsed yet. */
    private int at;

    /** It is 0 until the status line has been read. */
    private int status;

    private boolean keepsAlive;
    private boolean chunked;

    /** It is -1 if the head has no Content-Length. */
    private int length;

    /** It is 0 until the head has been read. Chunks are moved together from here up to bodyEnd. */
    private int bodyStart;

    private int bodyEnd;

    /** The size of the chunk that is being read, or -1 before its first line. */
    private int chunk;

    /** Begins a response of at most so many bytes. */
    void reset(int maxSize) {
        this.maxSize = maxSize;
        if (buffer.length > USUAL_SIZE) {
            buffer = new byte[USUAL_SIZE];
        }
        filled = 0;
        at = 0;
        status = 0;
        chunked = false;
        length = -1;
        bodyStart = 0;
        chunk = -1;
    }

    /** Reads once, and returns the response if it is then whole. */
    @Nullable
    Reply read(InputStream in) throws IOException {
        if (filled == buffer.length) {
            requireSize(filled + 1L);
            buffer = Arrays.copyOf(buffer, Math.min(2 * filled, maxSize));
        }
        int count = in.read(buffer, filled, buffer.length - filled);
        if (count < 0) {
            if (bodyStart == 0 || chunked || length >= 0) {
                throw new EOFException("the connection was closed");
            }
            keepsAlive = false;
            return reply(filled);
        }
        filled += count;
        if (bodyStart == 0) {
            readHead();
        }
        if (bodyStart == 0) {
            return null;
        } else if (chunked) {
            return readChunks();
        } else if (length < 0 || filled - bodyStart < length) {
            return null;
        }
        at = bodyStart + length;
        return reply(at);
    }

    private Reply reply(int end) {
        return new Reply(status, new String(buffer, bodyStart, end - bodyStart, UTF_8), keepsAlive && at == filled);
    }

    private void readHead() throws ProtocolException {
        for (String line = line(); line != null; line = line()) {
            if (status == 0) {
                if (!line.startsWith("HTTP/1.") || line.length() < 12) {
                    throw new ProtocolException("the answer is not HTTP/1: give the node's HTTP port");
                }
                status = size(line.substring(9, 12), 10);
                keepsAlive = line.startsWith("HTTP/1.1");
            } else if (status < 200) {
                status = line.isEmpty() ? 0 : status; // an interim response is skipped
            } else if (line.isEmpty()) {
                bodyStart = at;
                bodyEnd = at;
                return;
            } else {
                readField(line.toLowerCase(Locale.ROOT));
            }
        }
        if (filled > MAX_HEAD) {
            throw new ProtocolException("the head of the answer has more than " + MAX_HEAD + " bytes");
        }
    }

    private void readField(String field) throws ProtocolException {
        if (field.startsWith("content-length:")) {
            length = size(field.substring(field.indexOf(':') + 1), 10);
        } else if (field.startsWith("transfer-encoding:")) {
            chunked = field.contains("chunked");
        } else if (field.startsWith("connection:") && field.contains("close")) {
            keepsAlive = false;
        }
    }

    private @Nullable Reply readChunks() throws ProtocolException {
        while (chunk != 0) {
            if (chunk < 0) {
                String line = line();
                if (line == null) {
                    return null;
                }
                chunk = size(line.split(";", 2)[0], 16);
            } else if (filled - at < chunk + 2) {
                return null;
            } else {
                System.arraycopy(buffer, at, buffer, bodyEnd, chunk);
                bodyEnd += chunk;
                at += chunk + 2;
                chunk = -1;
            }
        }
        for (String trailer = line(); trailer != null; trailer = line()) {
            if (trailer.isEmpty()) {
                return reply(bodyEnd);
            }
        }
        return null;
    }

    /** Returns the next line, or null if it is not whole yet. */
    private @Nullable String line() {
        for (int end = at; end + 1 < filled; end++) {
            if (buffer[end] == '\r' && buffer[end + 1] == '\n') {
                String line = new String(buffer, at, end - at, ISO_8859_1);
                at = end + 2;
                return line;
            }
        }
        return null;
    }

    private int size(String digits, int radix) throws ProtocolException {
        try {
            long size = Long.parseUnsignedLong(digits.trim(), radix);
            requireSize(size);
            return (int) size;
        } catch (NumberFormatException e) {
            throw new ProtocolException("the answer has a malformed status or length");
        }
    }

    private void requireSize(long size) throws ProtocolException {
        if (size < 0 || size > maxSize) {
            throw new ProtocolException("the answer has more than " + maxSize + " bytes");
        }
    }
}
