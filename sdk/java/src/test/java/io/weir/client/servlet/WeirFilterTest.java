package io.weir.client.servlet;

import static io.weir.client.testing.Nodes.eventually;
import static io.weir.client.testing.Nodes.newKey;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.weir.client.Check;
import io.weir.client.Weir;
import io.weir.client.internal.Json;
import io.weir.client.testing.Http;
import io.weir.client.testing.Nodes;
import io.weir.client.testing.SharedCases;
import io.weir.client.testing.WeirServer;
import jakarta.servlet.AsyncContext;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.FilterRegistration;
import jakarta.servlet.ServletContext;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.catalina.Context;
import org.apache.catalina.connector.Connector;
import org.apache.catalina.startup.Tomcat;
import org.apache.catalina.valves.RemoteIpValve;
import org.apache.tomcat.util.descriptor.web.ErrorPage;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The filter in plain Tomcat. sdk/test/test_middleware.py explains the shared cases. */
@Timeout(120)
class WeirFilterTest {
    private static final List<String> WARNINGS = new CopyOnWriteArrayList<>();
    private static final Tomcat TOMCAT = new Tomcat();
    private static WeirServer node;
    private static Weir weir;
    private static int port;
    private static WeirFilter calls;

    @BeforeAll
    static void start(@TempDir Path folder) throws Exception {
        node = Nodes.start(Path.of("../test/policies.yaml"));
        weir = Nodes.client(node.url(), "site")
                .onError(error -> WARNINGS.add(error.getMessage()))
                .build();
        TOMCAT.setBaseDir(folder.toString());
        TOMCAT.setSilent(true);
        TOMCAT.setPort(0);
        Connector connector = TOMCAT.getConnector();
        connector.setProperty("address", "127.0.0.1");
        // By default, Tomcat itself refuses the paths of some cases.
        connector.setEncodedSolidusHandling("passthrough");
        connector.setURIEncoding("ISO-8859-1");
        TOMCAT.getEngine().getPipeline().addValve(new RemoteIpValve());
        Context context = TOMCAT.addContext("", null);
        Tomcat.addServlet(context, "shop", new Shop()).setAsyncSupported(true);
        context.addServletMappingDecoded("/*", "shop");
        ErrorPage page = new ErrorPage();
        page.setExceptionType(SecurityException.class.getName());
        page.setLocation("/error?status=401");
        context.addErrorPage(page);
        context.addServletContainerInitializer((classes, servlets) -> addFilters(servlets), null);
        TOMCAT.start();
        port = connector.getLocalPort();
    }

    private static void addFilters(ServletContext context) {
        context.addListener(new AdmissionListener());
        Function<HttpServletRequest, String> user = request -> request.getHeader("X-User");
        Map<String, WeirFilter.Builder> filters = new LinkedHashMap<>();
        filters.put(
                "/*",
                WeirFilter.builder(weir)
                        .header("user", "X-User")
                        .header("tokens", "X-Estimate")
                        .skip(request -> request.getRequestURI().equals("/health"))
                        .counts(status -> status == 200 || (status >= 400 && status < 500))
                        .costField("", "X-Cost")
                        .costField("tokens", "X-Tokens"));
        filters.put(
                "/route",
                WeirFilter.builder(weir)
                        .rate("route", "1/h")
                        .denied((request, response, verdict) -> response.setStatus(418)));
        filters.put(
                "/login",
                WeirFilter.builder(weir).rate("login", "2/h").key(user).counts(status -> status == 401));
        filters.put(
                "/errors",
                WeirFilter.builder(weir).rate("errors", "2/h").key(user).counts(status -> status < 500));
        filters.put(
                "/plans",
                WeirFilter.builder(weir)
                        .rate("plans", "5/h", "2/d")
                        .key(user)
                        .hits(request -> Long.parseLong(request.getParameter("hits"))));
        filters.put(
                "/keyless",
                WeirFilter.builder(weir).rate("keyless", "100/h").key(request -> request.getHeader("X-Mistyped")));
        filters.put(
                "/export",
                WeirFilter.builder(weir)
                        .rate("export", "100/day")
                        .key(user)
                        .hits(request -> 50)
                        .reserve());
        filters.put(
                "/billed",
                WeirFilter.builder(weir)
                        .header("user", "X-Payer")
                        .attribute("path", request -> "/budget")
                        .attribute("tokens", request -> 10)
                        .counts(status -> status == 200));
        for (String name : List.of("a", "b", "wrapped")) {
            filters.put(
                    "/code/" + name, WeirFilter.builder(weir).rate(name, "1/h").key(user));
        }
        filters.put("/secret/key", WeirFilter.builder(weir).rate("s", "1/h").keyHeader("X-Api-Key"));
        filters.put(
                "/secret/attribute",
                WeirFilter.builder(weir).header("user", "Authorization").attribute("path", request -> "/two"));
        filters.put("/code/principal", WeirFilter.builder(weir).rate("principal", "1/h"));
        filters.put(
                "/code/login",
                WeirFilter.builder(weir).rate("passwords", "3/h").key(user).counts(status -> status == 401));
        calls = WeirFilter.builder(weir).rate("calls", "3/h").key(user).build();
        WeirFilter twice = WeirFilter.builder(weir)
                .rate("twice", "100/h")
                .key(user)
                .costField("", "X-Cost")
                .build();
        for (String name : List.of("outer", "inner")) {
            context.addFilter(name, twice).addMappingForUrlPatterns(null, true, "/code/twice");
        }
        WeirFilter routers =
                WeirFilter.builder(weir).rate("routers", "6/h").key(user).build();
        for (String name : List.of("users", "orders", "items")) {
            context.addFilter(name, routers)
                    .addMappingForUrlPatterns(EnumSet.allOf(DispatcherType.class), true, "/code/routers", "/error");
        }
        filters.forEach((path, builder) -> {
            FilterRegistration.Dynamic filter = context.addFilter(path, builder.build());
            filter.setAsyncSupported(true);
            filter.addMappingForUrlPatterns(EnumSet.allOf(DispatcherType.class), true, path);
        });
    }

    @AfterAll
    static void stop() throws Exception {
        if (node != null) {
            TOMCAT.stop();
            TOMCAT.destroy();
            weir.close();
            node.close();
        }
    }

    @SuppressWarnings("serial")
    private static final class Shop extends HttpServlet {
        @Override
        protected void service(HttpServletRequest request, HttpServletResponse response)
                throws IOException, ServletException {
            if (request.getRequestURI().equals("/code/calls")) {
                SharedCases.callTwentyTimes(calls, request, response);
                return;
            }
            Map<String, String[]> query = request.getParameterMap();
            if (query.containsKey("forward") && request.getDispatcherType() == DispatcherType.REQUEST) {
                request.getRequestDispatcher(request.getRequestURI()).forward(request, response);
                return;
            }
            if (query.containsKey("raise") && request.getDispatcherType() == DispatcherType.REQUEST) {
                throw request.getParameter("raise").equals("401")
                        ? new SecurityException()
                        : new IllegalStateException("the handler fails");
            }
            response.setStatus(query.containsKey("status") ? Integer.parseInt(request.getParameter("status")) : 200);
            Stream.of("cost", "tokens")
                    .filter(query::containsKey)
                    .forEach(name -> response.setHeader("X-" + name, request.getParameter(name)));
            response.getOutputStream().print("served");
            Admission admission = Admission.of(request);
            if (query.containsKey("reset")) {
                admission.reset();
            } else if (query.containsKey("after")) {
                long cost = Long.parseLong(request.getParameter("after"));
                CompletableFuture.delayedExecutor(200, TimeUnit.MILLISECONDS).execute(() -> admission.setCost(cost));
            } else if (query.containsKey("timeout")) {
                request.startAsync().setTimeout(100);
            } else if (query.containsKey("late") || query.containsKey("endless")) {
                String late = request.getParameter("late");
                AsyncContext async = request.startAsync();
                async.start(() -> stream(async, admission, late));
            }
        }

        private static void stream(AsyncContext async, Admission admission, String late) {
            try {
                while (late == null) {
                    async.getResponse().getOutputStream().print("served");
                    async.getResponse().flushBuffer();
                    Thread.sleep(20);
                }
                admission.setCost(Long.parseLong(late));
                async.complete();
            } catch (IOException | InterruptedException e) {
                // The client has left, and the container ends the request.
            }
        }
    }

    private static long left(String user, String target) {
        return weir.peek(Check.of(Map.of("user", user, "path", target.split("\\?")[0])))
                .remaining();
    }

    private static List<Integer> statuses(String user, String... targets) throws IOException {
        List<Integer> statuses = new ArrayList<>();
        for (String target : targets) {
            statuses.add(Http.get(port, target, "X-User: " + user).status());
        }
        return statuses;
    }

    @TestFactory
    Stream<DynamicTest> sharedCases() throws IOException {
        return new SharedCases(weir, port).tests();
    }

    @Test
    void aStreamHoldsItsPermitUntilTheClientLeaves() throws Exception {
        String user = newKey();
        try (Socket socket = Http.open(port, "GET /slot?endless=1", "", "X-User: " + user)) {
            assertEquals(400, socket.getInputStream().readNBytes(400).length);
            assertEquals(List.of(429), statuses(user, "/slot"));
        }
        eventually(1L, () -> left(user, "/slot"));
    }

    @Test
    void aCountedRequestIsSettled() throws Exception {
        String user = newKey();
        assertEquals(200, Http.get(port, "/billed", "X-Payer: " + user).status());
        int nodePort = URI.create(node.url()).getPort();
        eventually(List.of("10.0, unsettled 0.0"), () -> {
            Http ledger = Http.get(nodePort, "/v1/ledger?domain=site&key=" + user);
            return Json.parse(ledger.body()).list("rows", Json.class).stream()
                    .map(row -> row.number("used") + ", unsettled " + row.number("unsettled"))
                    .toList();
        });
    }

    @Test
    void aTimeoutReleasesThePermit() throws Exception {
        String user = newKey();
        assertEquals(List.of(500), statuses(user, "/slot?timeout=1"));
        eventually(1L, () -> left(user, "/slot"));
    }

    @Test
    void anEscapedSlashAlsoCountsWithinItsSegment() throws IOException {
        assertEquals(List.of(429, 200), statuses(newKey(), "/projects/a%2Fb/export", "/projects/a%2Fb"));
    }

    @Test
    void aLongPathWithAnEscapedSlashCountsUnderEachReading() throws IOException {
        String id = "a%2F" + "x".repeat(3000);
        for (String target : List.of(
                "/projects/" + id + "/export",
                "/projects/" + id + "/%65xport",
                "/projects/a%2f" + "%25".repeat(1000) + "/export",
                "/projects/a%2F" + "%78".repeat(1000) + "/export",
                "/files/" + id + ".json")) {
            assertEquals(429, Http.get(port, target).status(), target);
        }
        assertEquals(List.of(200, 200), statuses(newKey(), "/users/" + id, "/projects/" + id + "/%2565xport"));
    }

    @Test
    void aLeakyBucketDelays() throws IOException {
        long began = System.nanoTime();
        assertEquals(List.of(200, 200), statuses(newKey(), "/shaped", "/shaped"));
        assertTrue(System.nanoTime() - began > 190e6);
    }

    @Test
    void aRateCountsByNetworkAndNoPreflight() throws IOException {
        String[] preflight = {
            "X-Forwarded-For: 2001:db8::1", "Origin: https://a.example", "Access-Control-Request-Method: GET"
        };
        assertEquals(200, Http.send(port, "OPTIONS /route", "", preflight).status());
        assertEquals(
                200, Http.get(port, "/route", "X-Forwarded-For: 2001:db8::1").status());
        assertEquals(
                418,
                Http.get(port, "/route", "X-Forwarded-For: 2001:db8::5:0:0:2").status());
        assertEquals(
                200,
                Http.get(port, "/route", "X-Forwarded-For: 2001:db8:0:1::1").status());
    }

    @Test
    void aRequestWithACookieOrABodyIsNoPreflight() throws IOException {
        String from = "X-Forwarded-For: 2001:db8:7::1";
        String cors = "Origin: https://a.example\r\nAccess-Control-Request-Method: GET";
        assertEquals(200, Http.get(port, "/route", from).status());
        assertEquals(200, Http.send(port, "OPTIONS /route", "", from, cors).status());
        assertEquals(418, Http.send(port, "OPTIONS /route", "a=1", from, cors).status());
        assertEquals(
                418,
                Http.send(port, "OPTIONS /route", "", from, cors, "Cookie: session=1")
                        .status());
        // Http.send uses HTTP/1.0, which has no chunks.
        String chunked = "OPTIONS /route HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n" + from + "\r\n"
                + cors + "\r\n\r\n3\r\na=1\r\n0\r\n\r\n";
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.setSoTimeout(60_000);
            socket.getOutputStream().write(chunked.getBytes(UTF_8));
            assertEquals("HTTP/1.1 418", new String(socket.getInputStream().readNBytes(12), UTF_8));
        }
    }

    @Test
    void theStatusIsTheOneThatTheClientGets() throws IOException {
        assertEquals(
                List.of(200, 200, 200, 401, 401, 429),
                statuses(newKey(), "/login", "/login", "/login", "/login?status=401", "/login?raise=401", "/login"));
        assertEquals(List.of(500, 500, 429), statuses(newKey(), "/login?raise=1", "/login?raise=1", "/login"));
        assertEquals(
                List.of(500, 500, 401, 401, 429),
                statuses(
                        newKey(),
                        "/errors?raise=1",
                        "/errors?raise=1",
                        "/errors?raise=401",
                        "/errors?raise=401",
                        "/errors"));
    }

    @Test
    void aForwardAndAnErrorPageDoNotCountAgain() throws IOException {
        String forward = "/code/routers?forward=1";
        String error = "/code/routers?raise=401";
        assertEquals(
                List.of(200, 401, 200, 401, 200, 401, 429, 429),
                statuses(newKey(), forward, error, forward, error, forward, error, forward, error));
    }

    @Test
    void ratesCountTogetherAndCanBeReset() throws IOException {
        String both = "/plans?hits=1";
        assertEquals(
                List.of(200, 200, 200, 200, 429, 400),
                statuses(newKey(), both, both + "&reset=1", both, both, both, "/plans?hits=many"));
    }

    @Test
    void aCostCountsWheneverItIsSet() throws Exception {
        for (Map.Entry<String, Long> cost : Map.of("late=10", 90L, "after=20", 80L, "never=1", 50L, "status=400", 100L)
                .entrySet()) {
            String user = newKey();
            statuses(user, "/export?" + cost.getKey());
            eventually(
                    cost.getValue(),
                    () -> weir.peek(Check.limit(user, "100/day").name("export")).remaining());
        }
    }

    @Test
    void nodesShowNoCredentialOfAHeader() throws Exception {
        for (int i = 0; i < 3; i++) {
            Http.get(port, "/secret/key", "X-Api-Key: sk-marked");
            Http.get(port, "/secret/attribute", "Authorization: sk-marked");
        }
        int nodePort = URI.create(node.url()).getPort();
        for (String hashed : List.of("\"key\":\"sha256:", "\"user\":\"#")) {
            eventually(
                    true,
                    () -> Http.get(nodePort, "/v1/violations?limit=1000").body().contains(hashed));
        }
        assertFalse(Http.get(nodePort, "/v1/violations?limit=1000").body().contains("sk-marked"));
    }

    @Test
    void aMissingKeyAndAMissedPolicyAreReported() throws IOException {
        statuses(newKey(), Collections.nCopies(20, "/keyless").toArray(String[]::new));
        assertTrue(WARNINGS.contains(
                "none of the first 20 requests had a key for the limit keyless, so it counts by address"));
        statuses(newKey(), "/twin/");
        assertTrue(
                WARNINGS.stream().anyMatch(warning -> warning.startsWith("policy twin was not applied")),
                WARNINGS.toString());
    }
}
