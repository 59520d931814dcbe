package io.weir.client.spring;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.weir.client.Weir;
import io.weir.client.servlet.Admission;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.StandardEnvironment;
import org.springframework.security.access.AccessDeniedException;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.config.Customizer;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.context.SecurityContextHolder;
import org.springframework.security.core.userdetails.User;
import org.springframework.security.core.userdetails.UserDetailsService;
import org.springframework.security.crypto.password.PasswordEncoder;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.security.web.authentication.www.BasicAuthenticationFilter;
import org.springframework.web.bind.annotation.CrossOrigin;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.servlet.ModelAndView;
import org.springframework.web.servlet.view.InternalResourceView;

/** An application that keeps books of what it has served. Each user has the password "right". */
@EnableAutoConfiguration
@RestController
class Shop {
    static final AtomicInteger SERVED = new AtomicInteger();
    static final AtomicInteger WRONG_PASSWORDS_TRIED = new AtomicInteger();
    static final List<String> WARNINGS = new CopyOnWriteArrayList<>();

    static ConfigurableApplicationContext start(List<Class<?>> further, String... properties) {
        Class<?>[] sources =
                Stream.concat(Stream.of(Shop.class), further.stream()).toArray(Class<?>[]::new);
        Stream<String> usual = Stream.of(
                "server.port=0", "server.address=127.0.0.1", "logging.level.root=off", "spring.main.banner-mode=off");
        return run(
                sources,
                Stream.concat(usual, Stream.of(properties)).map(p -> "--" + p).toArray(String[]::new));
    }

    /** Runs an application that sees none of the user's environment variables. */
    static ConfigurableApplicationContext run(Class<?>[] sources, String[] arguments) {
        SpringApplication application = new SpringApplication(sources);
        application.setEnvironment(new StandardEnvironment() {
            @Override
            public Map<String, Object> getSystemEnvironment() {
                return Map.of();
            }
        });
        return application.run(arguments);
    }

    @GetMapping({"/v1/orders", "/v1/report/**", "/me", "/export"})
    String serve() {
        SERVED.incrementAndGet();
        return "served";
    }

    @GetMapping({"/v1/async", "/slot/async"})
    Callable<String> async() {
        return this::serve;
    }

    @GetMapping("/v1/forward")
    ModelAndView forward() {
        return new ModelAndView(new InternalResourceView("/v1/orders"));
    }

    @GetMapping("/slot/fail")
    Callable<String> fail() {
        return () -> {
            throw new IllegalStateException("the handler fails");
        };
    }

    @CrossOrigin
    @RateLimit("3/h")
    @GetMapping({"/orders", "/orders/{id}"})
    String orders() {
        return serve();
    }

    @RateLimit({"${invoices.rate:3/h}", "100/d"})
    @GetMapping("/invoices")
    Callable<String> invoices() {
        return this::serve;
    }

    @GetMapping("/to-orders")
    ModelAndView toOrders() {
        return new ModelAndView(new InternalResourceView("/orders"));
    }

    @RateLimit(value = "3/h", countStatus = 403)
    @GetMapping("/code")
    String code(@RequestParam("right") boolean right) {
        if (!right) {
            SERVED.incrementAndGet();
            throw new AccessDeniedException("the code is wrong");
        }
        return "served";
    }

    @RateLimit(value = "100/d", name = "rows", reserve = true)
    @GetMapping("/rows")
    String rows(HttpServletRequest request) {
        Admission.of(request).setCost(40);
        return serve();
    }

    @Bean
    SecurityFilterChain security(HttpSecurity http) throws Exception {
        return http.csrf(csrf -> csrf.disable())
                .formLogin(Customizer.withDefaults())
                .httpBasic(Customizer.withDefaults())
                .addFilterBefore(Shop::logInByToken, BasicAuthenticationFilter.class)
                .build();
    }

    /** Gives Spring Security an entity as the principal. Its name is then that of Object.toString. */
    private static void logInByToken(ServletRequest request, ServletResponse response, FilterChain chain)
            throws IOException, ServletException {
        if (((HttpServletRequest) request).getHeader("X-Token") != null) {
            SecurityContextHolder.getContext()
                    .setAuthentication(
                            UsernamePasswordAuthenticationToken.authenticated(new Object(), null, List.of()));
        }
        chain.doFilter(request, response);
    }

    @Bean
    UserDetailsService users() {
        return name -> User.withUsername(name).password("right").build();
    }

    @Bean
    PasswordEncoder passwords() {
        return new PasswordEncoder() {
            @Override
            public String encode(CharSequence password) {
                return password.toString();
            }

            @Override
            public boolean matches(CharSequence password, String stored) {
                WRONG_PASSWORDS_TRIED.addAndGet(stored.contentEquals(password) ? 0 : 1);
                return stored.contentEquals(password);
            }
        };
    }

    @Bean
    MeterRegistry meters() {
        return new SimpleMeterRegistry();
    }

    @Bean
    Consumer<Weir.Builder> warnings() {
        return builder -> builder.onError(error -> WARNINGS.add(error.getMessage()));
    }
}
