package io.weir.client.spring;

import static io.weir.client.testing.Nodes.eventually;
import static io.weir.client.testing.Nodes.newKey;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.weir.client.Check;
import io.weir.client.Weir;
import io.weir.client.servlet.Admission;
import io.weir.client.servlet.WeirFilter;
import io.weir.client.testing.Http;
import io.weir.client.testing.Nodes;
import io.weir.client.testing.WeirServer;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.security.Principal;
import java.util.Base64;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.core.annotation.Order;
import org.springframework.security.authentication.AnonymousAuthenticationToken;
import org.springframework.security.authentication.AuthenticationManager;
import org.springframework.security.authentication.AuthenticationProvider;
import org.springframework.security.authentication.AuthenticationServiceException;
import org.springframework.security.authentication.InternalAuthenticationServiceException;
import org.springframework.security.authentication.LockedException;
import org.springframework.security.authentication.ProviderNotFoundException;
import org.springframework.security.authentication.TestingAuthenticationToken;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.config.annotation.authentication.configuration.AuthenticationConfiguration;
import org.springframework.security.core.Authentication;
import org.springframework.security.core.authority.AuthorityUtils;
import org.springframework.security.core.context.SecurityContextHolder;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** An application with its own provider of logins, its own principals, and its own calls of a filter. */
@Timeout(180)
@SuppressWarnings("serial")
class OwnCodeTest {
    private static final String HASH = "hash-of-the-password";
    private static final AtomicInteger SERIAL = new AtomicInteger();

    private static WeirServer node;
    private static ConfigurableApplicationContext app;
    private static Weir weir;
    private static int port;

    private static volatile UnaryOperator<Authentication> provider;
    private static volatile Supplier<Authentication> loggedIn;
    private static volatile Handler handler;

    /** Each test has an address of its own. */
    private final String from = "X-Forwarded-For: 2001:db8:" + SERIAL.incrementAndGet() + "::1";

    private interface Handler {
        void handle(HttpServletRequest request, HttpServletResponse response) throws Exception;
    }

    @RestController
    static class Own {
        @GetMapping("/own")
        void own(HttpServletRequest request, HttpServletResponse response) throws Exception {
            handler.handle(request, response);
        }

        @Bean
        static AuthenticationProvider provider() {
            return new AuthenticationProvider() {
                @Override
                public Authentication authenticate(Authentication login) {
                    Shop.WRONG_PASSWORDS_TRIED.incrementAndGet();
                    return provider.apply(login);
                }

                @Override
                public boolean supports(Class<?> type) {
                    return true;
                }
            };
        }

        @Bean
        static AuthenticationManager manager(AuthenticationConfiguration configuration) throws Exception {
            return configuration.getAuthenticationManager();
        }

        @Bean
        Consumer<WeirFilter.Builder> plans() {
            return filter -> filter.attribute("api_key", HttpServletRequest::getRemoteUser);
        }
    }

    /** It stands between Spring Security and weir's filter. */
    @Order(-1)
    static class TokenFilter implements Filter {
        @Override
        public void doFilter(ServletRequest request, ServletResponse response, FilterChain chain)
                throws IOException, ServletException {
            SecurityContextHolder.getContext().setAuthentication(loggedIn.get());
            chain.doFilter(request, response);
        }
    }

    @BeforeAll
    static void start() {
        node = Nodes.start(Nodes.POLICIES);
        app = Shop.start(
                List.of(Own.class, TokenFilter.class),
                "weir.nodes=" + node.url(),
                "weir.domain=jvm",
                "weir.timeout=20s",
                "weir.no-answer=closed",
                "weir.login.rate=5/h",
                "server.forward-headers-strategy=native");
        weir = app.getBean(Weir.class);
        port = app.getEnvironment().getRequiredProperty("local.server.port", Integer.class);
    }

    @AfterAll
    static void stop() throws Exception {
        for (AutoCloseable part : new AutoCloseable[] {app, node}) {
            if (part != null) {
                part.close();
            }
        }
    }

    @BeforeEach
    void reset() {
        provider = login -> null;
        loggedIn = () -> null;
        Shop.WARNINGS.clear();
        Shop.WRONG_PASSWORDS_TRIED.set(0);
    }

    private int served(int requests, String target) throws IOException {
        int before = Shop.SERVED.get();
        for (int i = 0; i < requests; i++) {
            Http.get(port, target, from);
        }
        return Shop.SERVED.get() - before;
    }

    private static void assertWarned(String text) {
        String warnings = Shop.WARNINGS.toString();
        assertTrue(warnings.contains(text), warnings);
        assertFalse(warnings.contains(HASH), warnings);
    }

    private static UnaryOperator<Authentication> throwing(RuntimeException failure) {
        return login -> {
            throw failure;
        };
    }

    static Stream<UnaryOperator<Authentication>> failures() {
        return Stream.of(
                login -> null,
                login -> login,
                login -> new AnonymousAuthenticationToken("key", "guest", AuthorityUtils.createAuthorityList("GUEST")),
                throwing(new AuthenticationServiceException("the directory has answered 401")),
                throwing(new InternalAuthenticationServiceException("no such row")),
                throwing(new LockedException("locked")),
                throwing(new IllegalStateException("wrong password")));
    }

    @ParameterizedTest
    @MethodSource("failures")
    void aLoginCountsHoweverItFails(UnaryOperator<Authentication> failure) throws IOException {
        provider = failure;
        String form = "username=" + newKey() + "&password=guess";
        String basic =
                "Authorization: Basic " + Base64.getEncoder().encodeToString((newKey() + ":guess").getBytes(UTF_8));
        for (int i = 1; i <= 8; i++) {
            Http byForm = Http.send(port, "POST /login", form, "Content-Type: application/x-www-form-urlencoded", from);
            assertEquals(i > 5, byForm.status() == 429, "try " + i + " by form");
            assertEquals(i > 5, Http.get(port, "/export", basic, from).status() == 429, "try " + i + " by Basic");
        }
        assertEquals(10, Shop.WRONG_PASSWORDS_TRIED.get());
    }

    @Test
    void aFailedLoginOfAnotherTypeIsReported() {
        Authentication login = new TestingAuthenticationToken("ann", HASH) {};
        assertThrows(
                ProviderNotFoundException.class,
                () -> app.getBean(AuthenticationManager.class).authenticate(login));
        assertWarned(
                "does not count failed logins of the type " + login.getClass().getName());
    }

    @Test
    void aLoginWithoutANameCountsAndIsReported() {
        AuthenticationManager manager = app.getBean(AuthenticationManager.class);
        Authentication login =
                UsernamePasswordAuthenticationToken.unauthenticated(new Customer("ann", HASH, 0), "guess");
        for (int i = 0; i < 5; i++) {
            assertThrows(ProviderNotFoundException.class, () -> manager.authenticate(login));
        }
        assertThrows(LoginGuard.Denial.class, () -> manager.authenticate(login));
        assertWarned("OwnCodeTest$Customer of a login has no name");
        assertTrue(weir.peek(Check.limit(login.getName().toLowerCase(Locale.ROOT), "5/h")
                        .name("login-account"))
                .allowed());
    }

    record Customer(String mail, String passwordHash, int orders) {}

    record Wrapper<T>(T value) {}

    record Member(String mail, String passwordHash) {
        @Override
        public String toString() {
            return mail;
        }
    }

    record Account(String name, String passwordHash) {
        @Override
        public String toString() {
            return name + ":" + passwordHash;
        }
    }

    private static Customer customer() {
        return new Customer("ann@example.com", HASH, SERIAL.incrementAndGet());
    }

    private static Authentication token(Object principal) {
        return UsernamePasswordAuthenticationToken.authenticated(principal, null, List.of());
    }

    private static Authentication tokenWithName(Object principal, Function<Object, String> name) {
        return new UsernamePasswordAuthenticationToken(principal, null, List.of()) {
            @Override
            public String getName() {
                return name.apply(principal);
            }
        };
    }

    static Stream<Supplier<Authentication>> nameless() {
        return Stream.of(
                () -> token(customer()),
                () -> token(new Account("ann", HASH)),
                () -> token(new Wrapper<>(customer())),
                () -> token(token(customer())),
                () -> token(Map.of("hash", HASH, "issued", SERIAL.incrementAndGet())),
                () -> token(new byte[1]),
                () -> token(new Object() {
                    final String id = newKey();
                }),
                () -> tokenWithName(customer(), Object::toString));
    }

    @ParameterizedTest
    @MethodSource("nameless")
    void theTextOfAPrincipalIsNoKey(Supplier<Authentication> user) throws IOException {
        loggedIn = user;
        assertEquals(3, served(8, "/orders"));
        assertWarned("has no name, so rates count by address");
        for (String path : List.of("/me", "/v1/orders")) { // their policies count by user, and by getRemoteUser
            Http response = Http.get(port, path, from);
            assertEquals(200, response.status());
            assertFalse(response.headers().containsKey("RateLimit"), path);
        }
    }

    static Stream<Authentication> named() {
        return Stream.of(
                token("ann(team=7)"),
                token(7L),
                token(UUID.randomUUID()),
                token(new Wrapper<>(newKey())),
                token(new Wrapper<>(new Wrapper<>(7))),
                token(new Member(newKey(), HASH)),
                token((Principal) () -> "bob"),
                tokenWithName(customer(), principal -> "cat(team=7)"));
    }

    @ParameterizedTest
    @MethodSource("named")
    void aPrincipalWithANameKeepsItsKey(Authentication user) throws IOException {
        loggedIn = () -> user;
        for (String path : List.of("/me", "/v1/orders")) {
            assertEquals(3, served(8, path));
            assertFalse(weir.peek(Check.of(Map.of("path", path, "user", user.getName(), "api_key", user.getName())))
                    .allowed());
        }
    }

    @Test
    void eachCallOfAFilterCounts() throws IOException {
        WeirFilter filter = WeirFilter.builder(weir)
                .rate("calls", "3/h")
                .reserve()
                .denied((request, response, verdict) -> response.setStatus(200))
                .build();
        handler = (request, response) -> {
            for (int i = 0; i < 20; i++) {
                if (filter.admit(request, response)) {
                    Shop.SERVED.incrementAndGet();
                    filter.finish(request, false);
                }
            }
        };
        assertEquals(3, served(3, "/own"));
    }

    @Test
    void eachCallOfAFilterKeepsItsCost() throws Exception {
        WeirFilter filter = WeirFilter.builder(weir)
                .rate("costs", "100/h")
                .key(request -> "ann")
                .reserve()
                .build();
        handler = (request, response) -> {
            for (int cost : new int[] {40, 2}) {
                assertTrue(filter.admit(request, response));
                Admission.of(request).setCost(cost);
                filter.finish(request, false);
            }
        };
        assertEquals(200, Http.get(port, "/own").status());
        eventually(
                58L, () -> weir.peek(Check.limit("ann", "100/h").name("costs")).remaining());
    }

    @Test
    void eachIncludeOfAHandlerCounts() throws IOException {
        handler = (request, response) -> {
            for (int i = 0; i < 20; i++) {
                request.getRequestDispatcher("/orders").include(request, response);
            }
        };
        assertEquals(3, served(2, "/own"));
    }

    @Test
    void aFilterThatIsTwiceInTheChainCountsOnce() throws IOException {
        WeirFilter filter = WeirFilter.builder(weir).rate("twice", "3/h").build();
        FilterChain last = (request, response) -> Shop.SERVED.incrementAndGet();
        FilterChain inner = (request, response) -> filter.doFilter(request, response, last);
        handler = (request, response) -> filter.doFilter(request, response, inner);
        assertEquals(3, served(8, "/own"));
    }

    @ParameterizedTest
    @CsvSource({"200, 2", "201, 2", "299, 2", "302, 1", "401, 1"})
    void anExceptionCountsOnlyIfNoSuccessDoes(int counted, long left) throws Exception {
        String key = newKey();
        WeirFilter filter = WeirFilter.builder(weir)
                .rate("thrown", "2/h")
                .key(request -> key)
                .counts(status -> status == counted)
                .build();
        FilterChain fails = (request, response) -> {
            throw new IllegalStateException("the handler fails");
        };
        handler = (request, response) -> filter.doFilter(request, response, fails);
        assertEquals(500, Http.get(port, "/own").status());
        eventually(left, () -> weir.peek(Check.limit(key, "2/h").name("thrown")).remaining());
    }

    private int logIn(String user, String password) throws IOException {
        String basic = Base64.getEncoder().encodeToString((user + ":" + password).getBytes(UTF_8));
        return Http.get(port, "/export", from, "Authorization: Basic " + basic).status();
    }

    private static Authentication compare(Authentication login) {
        return login.getCredentials().equals("right")
                ? UsernamePasswordAuthenticationToken.authenticated(login.getName(), null, List.of())
                : null;
    }

    @Test
    void manyRightLoginsAtOnceAllPass() throws Exception {
        String user = newKey();
        provider = login -> {
            new CompletableFuture<>()
                    .completeOnTimeout(true, 200, TimeUnit.MILLISECONDS)
                    .join();
            return compare(login);
        };
        assertEquals(Collections.nCopies(150, 200), Nodes.atOnce(150, () -> logIn(user, "right")));
    }

    @ParameterizedTest
    @CsvSource({"guess", "right"})
    void aRememberedLoginAvoidsNoLimit(String failing) throws IOException {
        String user = newKey();
        provider = OwnCodeTest::compare;
        assertEquals(200, logIn(user, "right"));
        provider = login -> null;
        for (int i = 0; i < 5; i++) {
            assertEquals(401, logIn(user, failing));
        }
        provider = OwnCodeTest::compare;
        assertEquals(429, logIn(user, "right"));
    }

    @Test
    void codeReachesACountByAddress() throws IOException {
        WeirFilter filter = WeirFilter.builder(weir).rate("address", "3/h").build();
        handler = (request, response) -> filter.doFilter(request, response, (in, out) -> Shop.SERVED.incrementAndGet());
        weir.check(Check.limit(Check.addressKey(from.split(" ")[1]), "3/h").name("address"));
        assertEquals(2, served(8, "/own"));
    }

    @Test
    void aSecondSkipIsReported() {
        WeirFilter.builder(weir).skip(request -> true).skip(request -> false).build();
        assertWarned("skip is set twice");
    }
}
