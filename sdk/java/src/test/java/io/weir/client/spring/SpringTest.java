package io.weir.client.spring;

import static io.weir.client.testing.Nodes.eventually;
import static io.weir.client.testing.Nodes.newKey;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.micrometer.core.instrument.MeterRegistry;
import io.weir.client.Check;
import io.weir.client.Weir;
import io.weir.client.testing.Http;
import io.weir.client.testing.Nodes;
import io.weir.client.testing.Relay;
import io.weir.client.testing.WeirServer;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.framework.autoproxy.BeanNameAutoProxyCreator;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.SpringBootVersion;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Lazy;
import org.springframework.core.annotation.Order;
import org.springframework.http.ResponseEntity;
import org.springframework.security.authentication.AuthenticationManager;
import org.springframework.security.authentication.ProviderManager;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.authentication.dao.DaoAuthenticationProvider;
import org.springframework.security.config.annotation.authentication.configuration.AuthenticationConfiguration;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.userdetails.UserDetailsService;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.security.web.authentication.AbstractAuthenticationProcessingFilter;
import org.springframework.security.web.authentication.www.BasicAuthenticationFilter;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.servlet.config.annotation.EnableWebMvc;

/** Real applications of Spring Boot, judged by their own books. Most limits allow three of eight requests. */
@Timeout(180)
class SpringTest {
    private static final String GRPC = "127.0.0.1:" + Nodes.freePort();
    private static final String FORM = "Content-Type: application/x-www-form-urlencoded";
    private static final List<String> SPELLINGS =
            List.of("/v1;x/orders", "/v1/orders;y", "/%761/orders", "/v1;x=1;y/report/a");
    private static final List<String> DOTS =
            List.of("/v1/report/../../x", "/v1/report/%2e%2e/%2E./x", "/v1/report/..;x/..;/x");

    private static WeirServer node;

    /** It has Spring Security, a context path and the guard of logins. */
    private static ConfigurableApplicationContext secured;

    /** Its requests do not pass Spring Security, whose firewall would refuse odd paths. */
    private static ConfigurableApplicationContext open;

    @BeforeAll
    static void start() {
        System.out.println("Spring Boot " + SpringBootVersion.getVersion() + " on Java "
                + Runtime.version().feature());
        node = Nodes.start(Nodes.POLICIES, "--grpc-addr=" + GRPC);
        secured = start(
                List.of(TokenLogin.class),
                "server.servlet.context-path=/shop",
                "weir.login.rate=5/h",
                "spring.security.filter.order=5",
                "server.forward-headers-strategy=native",
                "spring.threads.virtual.enabled=true");
        open = start(
                List.of(Inheriting.class, ByHeader.class),
                "spring.security.filter.dispatcher-types=include",
                "server.forward-headers-strategy=framework");
    }

    private static ConfigurableApplicationContext start(List<Class<?>> further, String... properties) {
        Stream<String> usual = Stream.of(
                "weir.nodes=" + node.url(),
                "weir.domain=jvm",
                "weir.timeout=20s",
                "weir.no-answer=closed",
                "weir.filter.headers.api_key=X-Api-Key");
        return Shop.start(further, Stream.concat(usual, Stream.of(properties)).toArray(String[]::new));
    }

    @AfterAll
    static void stop() throws Exception {
        for (AutoCloseable part : new AutoCloseable[] {secured, open, node}) {
            if (part != null) {
                part.close();
            }
        }
    }

    private static int port(ConfigurableApplicationContext app) {
        return app.getEnvironment().getRequiredProperty("local.server.port", Integer.class);
    }

    private static String basic(String user, String password) {
        return "Authorization: Basic " + Base64.getEncoder().encodeToString((user + ":" + password).getBytes(UTF_8));
    }

    private static String apiKey() {
        return "X-Api-Key: " + newKey();
    }

    /** Sends eight requests to the targets in turn, and returns how many the shop has served. */
    private static int servedOfEight(int port, List<String> targets, String... headers) throws IOException {
        int before = Shop.SERVED.get();
        for (int i = 0; i < 8; i++) {
            Http.get(port, targets.get(i % targets.size()), headers);
        }
        return Shop.SERVED.get() - before;
    }

    @Test
    void noSpellingOfAPathAvoidsTheFilter() throws IOException {
        assertEquals(3, servedOfEight(port(open), SPELLINGS, apiKey()));
        assertEquals(0, servedOfEight(port(open), DOTS, apiKey()));
        assertEquals(400, Http.get(port(open), DOTS.get(0)).status());
        assertEquals(3, servedOfEight(port(open), List.of("/v1/orders"), apiKey(), "X-Forwarded-Prefix: /x"));
        assertEquals(3, servedOfEight(port(secured), List.of("/shop/v1/orders", "/%73hop/v1/orders"), apiKey()));
    }

    @Test
    void noSpellingOfAPathAvoidsTheProxy(@TempDir Path folder) throws Exception {
        try (ConfigurableApplicationContext bare =
                start(List.of(), "spring.security.filter.dispatcher-types=include", "weir.filter.enabled=false")) {
            assertEquals(8, servedOfEight(port(bare), SPELLINGS, apiKey()));
            assertEquals(8, servedOfEight(port(bare), DOTS.subList(0, 1), apiKey()));
            behindProxy(bare, "", proxy -> {
                assertEquals(0, servedOfEight(proxy, DOTS));
                assertEquals(3, servedOfEight(proxy, SPELLINGS));
            });
            Path secret = Files.writeString(folder.resolve("secret"), newKey() + newKey());
            behindProxy(
                    bare,
                    " --jwt-issuer=shop --jwt-audience=shop --jwt-secret-file=" + secret
                            + " --require-token=/v1/** --attribute=user=jwt:sub",
                    proxy -> {
                        assertEquals(0, servedOfEight(proxy, DOTS));
                        assertEquals(400, Http.get(proxy, DOTS.get(0)).status());
                        for (String target : SPELLINGS) {
                            assertEquals(401, Http.get(proxy, target).status(), target);
                        }
                    });
        }
    }

    private interface Trial {
        void run(int port) throws IOException;
    }

    private static void behindProxy(ConfigurableApplicationContext app, String flags, Trial trial) throws Exception {
        int port = Nodes.freePort();
        String command = "weir proxy --listen=127.0.0.1:" + port + " --upstream=http://127.0.0.1:" + port(app)
                + " --addr=" + GRPC + " --domain=proxied --timeout=20s --no-answer=closed" + flags;
        Process proxy = Nodes.process(command.split(" "))
                .redirectErrorStream(true)
                .redirectOutput(new File("target/proxy.log"))
                .start();
        try {
            eventually(200, () -> Http.get(port, "/me").status());
            trial.run(port);
        } finally {
            proxy.destroyForcibly().waitFor();
        }
    }

    @Test
    void asyncAndForwardedRequestsCountOnce() throws IOException {
        for (String target : List.of("/shop/v1/async", "/shop/v1/forward", "/shop/invoices", "/shop/to-orders")) {
            assertEquals(3, servedOfEight(port(secured), List.of(target), apiKey(), basic(newKey(), "right")), target);
        }
    }

    @Test
    void anAsyncRequestReleasesItsPermit() throws Exception {
        String key = newKey();
        for (String path : List.of("/slot/async", "/slot/fail")) {
            assertEquals(
                    path.endsWith("fail") ? 500 : 200,
                    Http.get(port(secured), "/shop" + path, "X-Api-Key: " + key).status());
            eventually(
                    true,
                    () -> secured.getBean(Weir.class)
                            .peek(Check.of(Map.of("path", path, "api_key", key)))
                            .allowed());
        }
    }

    @Test
    void keysThatAreNotAsciiHaveTheirOwnCounts() throws IOException {
        for (String key : List.of("jürgen", "jörgen")) {
            assertEquals(3, servedOfEight(port(open), List.of("/v1/orders"), "X-Api-Key: " + key));
            assertFalse(open.getBean(Weir.class)
                    .peek(Check.of(Map.of("path", "/v1/orders", "api_key", key)))
                    .allowed());
        }
    }

    @Test
    void limitsCountByUserOrElseByAddress() throws IOException {
        List<String> orders = List.of("/shop/orders", "/shop/orders/7");
        for (String user : List.of(basic(newKey(), "right"), basic(newKey(), "right"))) {
            assertEquals(3, servedOfEight(port(secured), orders, user));
            assertEquals(3, servedOfEight(port(secured), List.of("/shop/invoices"), user));
            assertEquals(3, servedOfEight(port(secured), List.of("/shop/me"), user));
        }
        for (String address : List.of("192.0.2.1", "192.0.2.2")) {
            assertEquals(3, servedOfEight(port(secured), orders, "X-Forwarded-For: " + address));
        }
        assertTrue(secured.getBean(MeterRegistry.class)
                        .get("weir.checks")
                        .tags("outcome", "limited", "decider", "node")
                        .timer()
                        .count()
                >= 40);
    }

    @Test
    void aPrincipalWithoutANameCountsByAddress() throws IOException {
        assertEquals(
                3, servedOfEight(port(secured), List.of("/shop/orders"), "X-Token: a", "X-Forwarded-For: 192.0.2.4"));
        assertTrue(Shop.WARNINGS.stream().anyMatch(warning -> warning.contains("principal java.lang.Object has no")));
    }

    @Test
    void aPreflightIsFreeAndADenialHasTheHeadersOfCors() throws IOException {
        String[] headers = {
            "X-Forwarded-For: 192.0.2.3", "Origin: https://a.example", "Access-Control-Request-Method: GET"
        };
        assertEquals(
                200,
                Http.send(port(secured), "OPTIONS /shop/orders", "", headers).status());
        assertEquals(3, servedOfEight(port(secured), List.of("/shop/orders"), headers));
        Http denial = Http.get(port(secured), "/shop/orders", headers);
        assertEquals(429, denial.status());
        assertEquals("*", denial.headers().get("Access-Control-Allow-Origin"));
        assertTrue(denial.body().contains("the limit of 3 requests an hour is reached"), denial.body());
    }

    @Test
    void aThrownStatusCountsAndACostIsSettled() throws Exception {
        String user = newKey();
        assertEquals(
                3,
                servedOfEight(
                        port(secured),
                        List.of("/shop/code?right=true", "/shop/code?right=false"),
                        basic(user, "right")));
        Http.get(port(secured), "/shop/rows", basic(user, "right"));
        eventually(
                60L,
                () -> secured.getBean(Weir.class)
                        .peek(Check.limit(user, "100/d").name("rows"))
                        .remaining());
    }

    @Test
    void fiveOfTwentyGuessesAreTried() throws Exception {
        AtomicInteger address = new AtomicInteger();
        Supplier<String> from = () -> "X-Forwarded-For: 198.51.100." + address.incrementAndGet();
        Map<String, Callable<Http>> guesses = Map.of(
                "controller",
                () -> Http.get(port(secured), "/shop/token?password=guess", from.get()),
                "form",
                () -> Http.send(port(secured), "POST /shop/login", "username=ann&password=guess", FORM, from.get()),
                "Basic",
                () -> Http.get(
                        port(secured),
                        "/shop/any",
                        basic(address.get() % 2 == 0 ? "bob" : "BOB ", "guess"),
                        from.get()));
        for (Map.Entry<String, Callable<Http>> guess : guesses.entrySet()) {
            Shop.WRONG_PASSWORDS_TRIED.set(0);
            List<Http> responses = Nodes.atOnce(20, guess.getValue());
            assertEquals(5, Shop.WRONG_PASSWORDS_TRIED.get(), guess.getKey());
            assertEquals(
                    15,
                    responses.stream()
                            .filter(r -> r.status() == 429 && r.headers().containsKey("Retry-After"))
                            .count());
        }
    }

    @Test
    void anAddressHasALimitAndRightPasswordsAreFree() throws Exception {
        Shop.WRONG_PASSWORDS_TRIED.set(0);
        for (int i = 0; i < 60; i++) {
            Http.get(port(secured), "/shop/any", basic(newKey(), "guess"), "X-Forwarded-For: 203.0.113.1");
        }
        assertEquals(50, Shop.WRONG_PASSWORDS_TRIED.get());
        assertEquals(
                Collections.nCopies(30, 200),
                Nodes.atOnce(
                        30,
                        () -> Http.get(port(secured), "/shop/v1/orders", basic("eve", "right"))
                                .status()));
    }

    @Test
    void propertiesGiveTlsAndAKey(@TempDir Path folder) throws Exception {
        String grpc = "127.0.0.1:" + Nodes.freePort();
        String ca = "--tls-ca=" + folder + "/ca.crt";
        Nodes.run("weir cert ca --dir " + folder);
        Nodes.run("weir cert node --dir " + folder + " --node-id n --host 127.0.0.1");
        try (WeirServer secure = Nodes.start(
                Nodes.POLICIES,
                "--auth=on",
                "--grpc-addr=" + grpc,
                ca,
                "--tls-cert=" + folder + "/n.crt",
                "--tls-key=" + folder + "/n.key")) {
            Path key = Files.writeString(
                    folder.resolve("key"), Nodes.run("weir auth bootstrap --addr " + grpc + " " + ca));
            try (ConfigurableApplicationContext app = Shop.start(
                    List.of(),
                    "weir.nodes=" + secure.url().replace("http:", "https:"),
                    "weir.domain=jvm",
                    "weir.timeout=20s",
                    "weir.key-file=" + key,
                    "weir.ssl-bundle=weir",
                    "spring.ssl.bundle.pem.weir.truststore.certificate=file:" + folder + "/ca.crt")) {
                assertEquals(3, servedOfEight(port(app), List.of("/orders")));
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"weir.filter.enabled=true", "weir.filter.enabled=false", "weir.login.rate=5/h"})
    void aKeyThatIsRefusedFromTheStartGives500(String property) throws Exception {
        try (Relay relay = new Relay(node.url());
                var app = Shop.start(
                        List.of(), "weir.nodes=" + relay.url(), "weir.domain=jvm", "weir.timeout=20s", property)) {
            relay.status = 401;
            assertEquals(
                    500, Http.get(port(app), "/orders", basic("ann", "right")).status());
        }
    }

    @Test
    void aPropertyNamesTheFileOfRules(@TempDir Path folder) throws Exception {
        Files.writeString(folder.resolve("jvm.json"), Nodes.run("weir policy rules --addr " + GRPC + " --domain jvm"));
        String file = "weir.rules-file=" + folder + "/{domain}.json";
        try (var app =
                Shop.start(List.of(), "weir.nodes=http://127.0.0.1:" + Nodes.freePort(), "weir.domain=jvm", file)) {
            assertEquals(3, servedOfEight(port(app), List.of("/me"), basic("ann", "right")));
        }
    }

    @Test
    void aFilterBeforeSpringSecuritySeesLogins() throws IOException {
        try (ConfigurableApplicationContext early = start(List.of(), "weir.filter.order=-101")) {
            Shop.WRONG_PASSWORDS_TRIED.set(0);
            String key = apiKey();
            for (int i = 0; i < 8; i++) {
                Http.send(port(early), "POST /login", "username=ann&password=guess", FORM, key);
            }
            assertEquals(3, Shop.WRONG_PASSWORDS_TRIED.get());
        }
    }

    @Test
    void limitsThatSeemToBeOffAreReported() throws Exception {
        assertTrue(Shop.WARNINGS.stream().anyMatch(warning -> warning.startsWith("logins are not limited")));
        assertTrue(Shop.WARNINGS.stream().anyMatch(warning -> warning.endsWith("use the strategy native")));
        try (ConfigurableApplicationContext fresh = start(List.of(), "server.servlet.context-path=/shop")) {
            Http.get(port(fresh), "/shop/export");
        }
        assertTrue(Shop.WARNINGS.stream().anyMatch(warning -> warning.startsWith("policy prefixed was not applied")));
    }

    /** Logs in by itself, as an application that gives out tokens does. It also configures Spring MVC by itself. */
    @EnableWebMvc
    @RestController
    static class TokenLogin {
        @Autowired
        @Lazy
        AuthenticationManager manager;

        @Bean
        static AuthenticationManager manager(AuthenticationConfiguration configuration) throws Exception {
            return configuration.getAuthenticationManager();
        }

        @GetMapping("/token")
        String token(@RequestParam("password") String password) {
            return manager.authenticate(UsernamePasswordAuthenticationToken.unauthenticated("cat", password))
                    .getName();
        }

        @ExceptionHandler
        ResponseEntity<String> failed(Exception failure) {
            return ResponseEntity.status(401).build();
        }
    }

    interface Api<T> {
        @RateLimit("3/h")
        @GetMapping("/declared")
        void declared(T query);
    }

    abstract static class Base<T> {
        @RateLimit("3/h")
        @GetMapping("/overridden")
        public void overridden(T query) {}

        @RateLimit("3/h")
        @GetMapping("/inherited")
        public void inherited() {
            Shop.SERVED.incrementAndGet();
        }
    }

    @RestController
    static class Inheriting extends Base<String> implements Api<String> {
        @Override
        public void declared(String query) {
            Shop.SERVED.incrementAndGet();
        }

        @Override
        public void overridden(String query) {
            Shop.SERVED.incrementAndGet();
        }
    }

    @Test
    void aHandlerInheritsItsLimit() throws IOException {
        for (String target : List.of("/declared", "/overridden", "/inherited")) {
            assertEquals(3, servedOfEight(port(open), List.of(target)), target);
        }
    }

    /** The application of docs/java.md. */
    @EnableAutoConfiguration
    @RestController
    static class Minimal {
        @RateLimit("3/h")
        @GetMapping("/orders")
        String orders() {
            return "orders";
        }

        public static void main(String[] arguments) {
            SpringApplication.run(Minimal.class, arguments);
        }
    }

    @Test
    void itWorksWithoutSpringSecurityAndMicrometer() throws Exception {
        String classes = Stream.of(System.getProperty("java.class.path").split(File.pathSeparator))
                .filter(entry -> !entry.matches(".*(spring[^/]*security|micrometer-core)[^/]*\\.jar"))
                .collect(Collectors.joining(File.pathSeparator));
        int port = Nodes.freePort();
        Process app = Nodes.process(
                        ProcessHandle.current().info().command().orElseThrow(),
                        "-XX:TieredStopAtLevel=1",
                        "-cp",
                        classes,
                        Minimal.class.getName(),
                        "--server.address=127.0.0.1",
                        "--server.port=" + port,
                        "--weir.nodes=" + node.url(),
                        "--weir.domain=jvm",
                        "--weir.timeout=20s")
                .redirectErrorStream(true)
                .redirectOutput(new File("target/minimal.log"))
                .start();
        try {
            eventually(404, () -> Http.get(port, "/").status());
            for (int want : new int[] {200, 200, 200, 429}) {
                assertEquals(want, Http.get(port, "/orders").status());
            }
        } finally {
            app.destroyForcibly().waitFor();
        }
    }

    @RestController
    static class Mistyped {
        @RateLimit("10/mn")
        @GetMapping("/mistyped")
        void handle() {}
    }

    static class Service {
        @RateLimit("10/m")
        void work() {}
    }

    @RestController
    static class Overloaded {
        @RateLimit("10/m")
        @GetMapping("/overloaded")
        void handle(String text) {}

        @RateLimit("1/m")
        void handle(int number) {}
    }

    @RestController
    static class SameName {
        @RateLimit(value = "3/h", name = "search")
        @GetMapping("/search")
        void search() {}

        @RateLimit(
                value = {"3/h", "10/d"},
                name = "search")
        @GetMapping("/suggest")
        void suggest() {}
    }

    @RestController
    static class ByHeader {
        @RateLimit(value = "3/h", header = "${tenant.header:X-Tenant}")
        @GetMapping("/tenant")
        void tenant() {
            Shop.SERVED.incrementAndGet();
        }
    }

    @RestController
    static class BadHeader {
        @RateLimit(value = "3/h", header = "X-Tenant:")
        @GetMapping("/tenant")
        void tenant() {}
    }

    @RestController
    static class OtherHeader {
        @RateLimit(value = "100/d", name = "rows", header = "X-Tenant")
        @GetMapping("/tenant")
        void tenant() {}
    }

    static class Proxied {
        @Bean
        static BeanNameAutoProxyCreator proxies() {
            BeanNameAutoProxyCreator creator = new BeanNameAutoProxyCreator();
            creator.setBeanNames("job");
            return creator;
        }

        @Bean
        Runnable job() {
            return new Runnable() {
                @Override
                @RateLimit("10/m")
                public void run() {}
            };
        }
    }

    static class OwnLoginFilter {
        @Bean
        @Order(1)
        SecurityFilterChain api(HttpSecurity http, UserDetailsService users) throws Exception {
            var manager = new ProviderManager(new DaoAuthenticationProvider(users));
            return http.securityMatcher("/api/**")
                    .addFilterBefore(
                            new AbstractAuthenticationProcessingFilter("/api/login", manager) {},
                            BasicAuthenticationFilter.class)
                    .build();
        }
    }

    /** Compares passwords by itself, without a manager. */
    static class NoLogin {
        @Bean
        SecurityFilterChain security(HttpSecurity http) throws Exception {
            return http.build();
        }

        @Bean
        Consumer<Weir.Builder> warnings() {
            return new Shop().warnings();
        }
    }

    @Test
    void aGuardThatFindsNoLoginIsReported() {
        Shop.run(new Class<?>[] {Minimal.class, NoLogin.class}, new String[] {
                    "--server.port=0",
                    "--server.address=127.0.0.1",
                    "--weir.nodes=" + node.url(),
                    "--weir.domain=jvm",
                    "--weir.login.rate=5/h"
                })
                .close();
        assertTrue(Shop.WARNINGS.stream().anyMatch(warning -> warning.startsWith("weir.login.rate has found no")));
    }

    static class OwnManager {
        @Bean
        AuthenticationManager manager() {
            return login -> login;
        }
    }

    @Test
    void aMistakeStopsTheStartAndNamesItsPlace() {
        assertStops("SpringTest$Mistyped.handle: \"10/mn\" is not a rate", () -> start(List.of(Mistyped.class)));
        assertStops("SpringTest$Service.work would limit nothing", () -> start(List.of(Service.class)));
        assertStops(
                "cannot guard the AuthenticationManager",
                () -> start(List.of(OwnManager.class), "weir.login.rate=5/h"));
        assertStops("weir.login.rate: \"5\" is not a rate", () -> start(List.of(), "weir.login.rate=5"));
        assertStops("weir.login.rat]", () -> start(List.of(), "weir.login.rat=5/h"));
        assertStops("set the properties weir.nodes and weir.domain", () -> Shop.start(List.of()));
    }

    @Test
    void anOverloadThatIsNoHandlerStopsTheStart() {
        assertStops("SpringTest$Overloaded.handle would limit nothing", () -> start(List.of(Overloaded.class)));
    }

    @Test
    void aNameWithDifferentRatesStopsTheStart() {
        assertStops("the name search has other rates", () -> start(List.of(SameName.class)));
    }

    @Test
    void aLimitCountsByAHeaderOrElseByTheAddress() throws IOException {
        for (String header : List.of("X-Tenant: ann", "x-tenant: bob", "X-Other: ann")) {
            assertEquals(3, servedOfEight(port(open), List.of("/tenant"), header), header);
        }
        assertEquals(429, Http.get(port(open), "/tenant", "X-Tenant: ").status());
    }

    @Test
    void aMalformedOrDifferentHeaderStopsTheStart() {
        assertStops("\"X-Tenant:\" is not the name of a header", () -> start(List.of(BadHeader.class)));
        assertStops("the name rows counts by something else", () -> start(List.of(OtherHeader.class)));
    }

    @Test
    void aServiceBehindAProxyStopsTheStart() {
        assertStops("SpringTest$Proxied$1.run would limit nothing", () -> start(List.of(Proxied.class)));
    }

    @Test
    void aLoginFilterThatIsNotGuardedStopsTheStart() {
        assertStops(
                "cannot guard the AuthenticationManager",
                () -> start(List.of(OwnLoginFilter.class), "weir.login.rate=5/h"));
    }

    @Test
    void withoutAWebServerOnlyControllersMayHaveLimits() {
        String[] arguments = {
            "--spring.main.web-application-type=none", "--weir.nodes=" + node.url(), "--weir.domain=jvm"
        };
        Shop.run(new Class<?>[] {Minimal.class}, arguments).close();
        assertStops(
                "SpringTest$Service.work would limit nothing",
                () -> Shop.run(new Class<?>[] {Minimal.class, Service.class}, arguments));
    }

    private static void assertStops(String message, Supplier<ConfigurableApplicationContext> start) {
        Throwable failure =
                assertThrows(RuntimeException.class, () -> start.get().close());
        String causes = Stream.iterate(failure, Objects::nonNull, Throwable::getCause)
                .map(Throwable::toString)
                .collect(Collectors.joining("\n"));
        assertTrue(causes.contains(message), causes);
    }
}
