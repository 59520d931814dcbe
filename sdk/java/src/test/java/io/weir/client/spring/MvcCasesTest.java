package io.weir.client.spring;

import static io.weir.client.testing.Nodes.newKey;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.weir.client.Check;
import io.weir.client.Weir;
import io.weir.client.servlet.Admission;
import io.weir.client.servlet.WeirFilter;
import io.weir.client.testing.Http;
import io.weir.client.testing.Nodes;
import io.weir.client.testing.SharedCases;
import io.weir.client.testing.WeirServer;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletRequestWrapper;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.nio.file.Path;
import java.security.Principal;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.apache.catalina.startup.Tomcat;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.core.annotation.Order;
import org.springframework.security.authentication.TestingAuthenticationToken;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RequestMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.servlet.ModelAndView;
import org.springframework.web.servlet.view.InternalResourceView;

/** The shared cases in Spring MVC, and the layouts that only it has. */
@Timeout(180)
class MvcCasesTest {
    private static WeirServer node;
    private static ConfigurableApplicationContext app;
    private static int port;

    @EnableAutoConfiguration
    @RestController
    static class Site {
        @Bean
        static WeirFilterCustomizer policies() {
            return filter -> filter.header("tokens", "X-Estimate")
                    .counts(status -> status == 200 || status / 100 == 4)
                    .costField("", "X-Cost")
                    .costField("tokens", "X-Tokens");
        }

        @GetMapping("/**")
        Callable<String> serve(HttpServletRequest request, HttpServletResponse response) {
            Map<String, String[]> query = request.getParameterMap();
            if (query.containsKey("raise")) {
                throw new IllegalStateException("the handler fails");
            }
            response.setStatus(query.containsKey("status") ? Integer.parseInt(request.getParameter("status")) : 200);
            Stream.of("cost", "tokens")
                    .filter(query::containsKey)
                    .forEach(name -> response.setHeader("X-" + name, request.getParameter(name)));
            return () -> setCost(request, "late");
        }

        @RateLimit(value = "3/h", name = "passwords", countStatus = 401)
        @GetMapping("/code/login")
        Callable<String> login(HttpServletRequest request, HttpServletResponse response) {
            return serve(request, response);
        }

        @GetMapping("/code/calls")
        void calls(HttpServletRequest request, HttpServletResponse response) throws IOException {
            SharedCases.callTwentyTimes(
                    WeirFilter.builder(app.getBean(Weir.class))
                            .rate("calls", "3/h")
                            .build(),
                    request,
                    response);
        }

        @GetMapping("/dispatch")
        void dispatch(HttpServletRequest request) {
            request.startAsync().dispatch(request.getParameter("to"));
        }

        @GetMapping("/forward")
        ModelAndView forward(HttpServletRequest request) {
            return new ModelAndView(new InternalResourceView(request.getParameter("to")));
        }

        @RateLimit("3/h")
        @GetMapping("/callable")
        Callable<String> callable() {
            return () -> "served";
        }

        @RateLimit("3/h")
        @GetMapping({"/itself", "/again"})
        Object itself(HttpServletRequest request) {
            return request.getRequestURI().equals("/again")
                    ? "served"
                    : new ModelAndView(new InternalResourceView("/again"));
        }

        @GetMapping("/permit")
        String permit(Principal user) throws InterruptedException {
            app.getBean(Weir.class).permit(Check.limit(user.getName(), "3/h")).close();
            return "served";
        }
    }

    private static String setCost(HttpServletRequest request, String parameter) {
        if (request.getParameter(parameter) != null) {
            Admission.of(request).setCost(Long.parseLong(request.getParameter(parameter)));
        }
        return "served";
    }

    @RestController
    abstract static class Once {
        @RateLimit("1/h")
        @GetMapping
        String serve() {
            return "served";
        }

        @ExceptionHandler
        String takesAnyFailureForData(Exception failure) {
            return "nothing";
        }
    }

    @RequestMapping({"/code/a", "/code/wrapped", "/code/principal"})
    static class First extends Once {}

    @RequestMapping("/code/b")
    static class Second extends Once {}

    @RestController
    @RateLimit(value = "100/h", name = "twice", reserve = true)
    static class Twice {
        @RateLimit(value = "100/h", name = "twice", reserve = true)
        @GetMapping("/code/twice")
        String serve(HttpServletRequest request) {
            return setCost(request, "cost");
        }
    }

    @RestController
    @RateLimit(value = "6/h", name = "routers")
    static class Routers {
        @RateLimit(value = "6/h", name = "routers")
        @GetMapping("/code/routers")
        String serve() {
            return "served";
        }
    }

    @RestController
    @RateLimit(value = "6/h", name = "reports")
    static class Reports {
        @GetMapping("/reports")
        String list() {
            return "served";
        }

        @RateLimit("1/h")
        @GetMapping("/reports/rare")
        String rare() {
            return "served";
        }

        @RateLimit(value = "40/h", reserve = true)
        @GetMapping("/reports/costly")
        String costly(HttpServletRequest request) {
            return setCost(request, "cost");
        }
    }

    record Customer(String name, String lastOrder) {}

    /** Logs in the user of X-User. At /code/principal that is an entity, which changes with each request. */
    @Order(-1)
    static class Login implements Filter {
        @Override
        public void doFilter(ServletRequest request, ServletResponse response, FilterChain chain)
                throws IOException, ServletException {
            var loggedIn = new HttpServletRequestWrapper((HttpServletRequest) request) {
                @Override
                public Principal getUserPrincipal() {
                    String name = getHeader("X-User");
                    return new TestingAuthenticationToken(
                            getRequestURI().equals("/code/principal") ? new Customer(name, newKey()) : name, null);
                }
            };
            chain.doFilter(loggedIn, response);
        }
    }

    @BeforeAll
    static void start() {
        node = Nodes.start(Path.of("../test/policies.yaml"));
        Class<?>[] sources = {
            Site.class, First.class, Second.class, Twice.class, Routers.class, Reports.class, Login.class
        };
        app = Shop.run(sources, new String[] {
            "--server.port=0",
            "--server.address=127.0.0.1",
            "--server.forward-headers-strategy=native",
            "--spring.security.filter.dispatcher-types=include",
            "--weir.nodes=" + node.url(),
            "--weir.domain=site",
            "--weir.timeout=20s"
        });
        port = app.getEnvironment().getRequiredProperty("local.server.port", Integer.class);
        // By default, Tomcat itself refuses the paths of some cases. The types that lead to it differ in Spring Boot 4.
        Tomcat tomcat = (Tomcat) new DirectFieldAccessor(app).getPropertyValue("webServer.tomcat");
        tomcat.getConnector().setEncodedSolidusHandling("passthrough");
        tomcat.getConnector().setURIEncoding("ISO-8859-1");
    }

    @AfterAll
    static void stop() {
        if (app != null) {
            app.close();
        }
        if (node != null) {
            node.close();
        }
    }

    @TestFactory
    Stream<DynamicTest> sharedCases() throws IOException {
        return new SharedCases(app.getBean(Weir.class), port).tests();
    }

    private static int servedOfEight(String target, String user) throws IOException {
        int served = 0;
        for (int i = 0; i < 8; i++) {
            Http response = Http.get(
                    port,
                    target,
                    "X-User: " + user,
                    "X-Forwarded-For: 2001:" + user.substring(9, 18).replace('-', ':') + "::1");
            assertEquals(response.body().equals("served") ? 200 : 429, response.status(), response.body());
            served += response.status() == 200 ? 1 : 0;
        }
        return served;
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "/dispatch?to=", "/forward?to="})
    void aRequestCountsOnceHoweverItReachesItsHandler(String way) throws IOException {
        for (String handler : List.of("/callable", "/itself")) {
            assertEquals(3, servedOfEight(way + handler, newKey()), way + handler);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"/reports/rare", "/reports/costly?cost=40"})
    void aDeniedRequestSpendsNoOtherLimitOfItsHandler(String target) throws Exception {
        String user = newKey();
        int served = servedOfEight(target, user); // a cost is settled after the response, so a second request may pass
        assertTrue(served < 6, "served " + served);
        assertEquals(6 - served, servedOfEight("/reports", user));
    }

    @Test
    void aHandlersOwnDenialIsAnswered() throws IOException {
        assertEquals(3, servedOfEight("/permit", newKey()));
    }
}
