package io.weir.client.spring;

import static io.weir.client.testing.Nodes.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.weir.client.Check;
import io.weir.client.Weir;
import io.weir.client.internal.Json;
import io.weir.client.testing.Http;
import io.weir.client.testing.Nodes;
import io.weir.client.testing.WeirServer;
import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.SpringBootVersion;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ReactiveWebApplicationContextRunner;
import org.springframework.context.ApplicationContextInitializer;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.StandardEnvironment;
import org.springframework.test.context.TestContextManager;
import org.springframework.test.web.servlet.MockMvc;
import org.springframework.test.web.servlet.request.MockMvcRequestBuilders;
import org.springframework.test.web.servlet.setup.MockMvcBuilders;
import org.springframework.web.context.WebApplicationContext;

/** How the jar fits into applications, their tests and their tools. */
@Timeout(180)
public class SetupTest {
    /** Hides the user's environment variables from a context. */
    public static class NoVariables implements ApplicationContextInitializer<ConfigurableApplicationContext> {
        @Override
        public void initialize(ConfigurableApplicationContext context) {
            context.getEnvironment()
                    .getPropertySources()
                    .remove(StandardEnvironment.SYSTEM_ENVIRONMENT_PROPERTY_SOURCE_NAME);
        }
    }

    @Test
    void aDisabledClientNeedsNoNodeAndNoBeanIsAFunction() throws Exception {
        try (var app = Shop.start(List.of(), "weir.enabled=false", "weir.login.rate=5/h")) {
            int port = app.getEnvironment().getRequiredProperty("local.server.port", Integer.class);
            for (String target : List.of("/orders", "/invoices", "/rows")) {
                assertEquals(
                        Collections.nCopies(8, 200),
                        Nodes.atOnce(8, () -> Http.get(port, target).status()));
            }
            assertTrue(app.getBean(Weir.class).report(Check.limit("ann", "1/h")).allowed());
            // Spring Cloud Stream binds an application's function by itself only if there is no second one.
            assertEquals(
                    List.of("warnings"),
                    Stream.of(Consumer.class, Supplier.class, Function.class)
                            .flatMap(type -> Stream.of(app.getBeanNamesForType(type)))
                            .toList());
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void policiesUnderWebFluxAreReported(boolean enabled) {
        List<String> warnings = new ArrayList<>();
        new ReactiveWebApplicationContextRunner()
                .withInitializer(new NoVariables())
                .withConfiguration(AutoConfigurations.of(WeirAutoConfiguration.class))
                .withBean(
                        WeirCustomizer.class,
                        () -> builder -> builder.onError(error -> warnings.add(error.getMessage())))
                .withPropertyValues(
                        "weir.nodes=http://127.0.0.1:" + Nodes.freePort(),
                        "weir.domain=jvm",
                        "weir.filter.enabled=" + enabled)
                .run(context -> {});
        assertEquals(enabled, warnings.toString().contains("under WebFlux"), warnings.toString());
    }

    /** The test is compiled here, because the annotation has another package in Spring Boot 4. */
    @ParameterizedTest
    @CsvSource({"weir.nodes, 429", "unrelated, 200"})
    void aWebMvcTestThatNamesNodesHasLimits(String property, int fourth, @TempDir Path folder) throws Exception {
        String source = """
        @org.springframework.boot.%s.WebMvcTest(properties = {"%s=%s", "weir.domain=jvm", "weir.timeout=20s"})
        @org.springframework.test.context.ContextConfiguration(
                classes = Slice.Orders.class, initializers = io.weir.client.spring.SetupTest.NoVariables.class)
        class Slice {
            @org.springframework.web.bind.annotation.RestController
            static class Orders {
                @io.weir.client.spring.RateLimit("3/h")
                @org.springframework.web.bind.annotation.GetMapping("/orders")
                void orders() {}
            }
        }""";
        String home = SpringBootVersion.getVersion().startsWith("3")
                ? "test.autoconfigure.web.servlet"
                : "webmvc.test.autoconfigure";
        try (WeirServer node = Nodes.start(Nodes.POLICIES);
                var loader = new URLClassLoader(new URL[] {folder.toUri().toURL()})) {
            Path file = Files.writeString(folder.resolve("Slice.java"), source.formatted(home, property, node.url()));
            assertEquals(0, ToolProvider.getSystemJavaCompiler().run(null, null, null, "-proc:none", file.toString()));
            Thread.currentThread().setContextClassLoader(loader);
            var test = new TestContextManager(loader.loadClass("Slice")).getTestContext();
            MockMvc mvc = MockMvcBuilders.webAppContextSetup((WebApplicationContext) test.getApplicationContext())
                    .build();
            for (int want : new int[] {200, 200, 200, fourth}) {
                assertEquals(
                        want,
                        mvc.perform(MockMvcRequestBuilders.get("/orders"))
                                .andReturn()
                                .getResponse()
                                .getStatus());
            }
            test.markApplicationContextDirty(null);
        } finally {
            Thread.currentThread().setContextClassLoader(getClass().getClassLoader());
        }
    }

    @Test
    void aNewCaOfTheBundleIsTrusted(@TempDir Path folder) throws Exception {
        Nodes.requireBinary();
        Nodes.run("weir cert ca --dir " + folder + "/old");
        Nodes.run("weir cert ca --dir " + folder);
        Nodes.run("weir cert node --dir " + folder + " --node-id n --host 127.0.0.1");
        try (WeirServer node = Nodes.start(
                        Nodes.POLICIES,
                        "--tls-ca=" + folder + "/ca.crt",
                        "--tls-cert=" + folder + "/n.crt",
                        "--tls-key=" + folder + "/n.key");
                var app = Shop.start(
                        List.of(),
                        "weir.nodes=" + node.url().replace("http:", "https:"),
                        "weir.domain=jvm",
                        "weir.timeout=20s",
                        "weir.ssl-bundle=weir",
                        "spring.ssl.bundle.watch.file.quiet-period=100ms",
                        "spring.ssl.bundle.pem.weir.reload-on-update=true",
                        "spring.ssl.bundle.pem.weir.truststore.certificate=file:" + folder + "/old/ca.crt")) {
            Callable<Boolean> isAnswered =
                    () -> app.getBean(Weir.class).limit("ann", "1/h").isAnswered();
            assertFalse(isAnswered.call());
            Files.write(
                    folder.resolve("old/ca.crt"),
                    Files.readAllBytes(folder.resolve("ca.crt")),
                    StandardOpenOption.APPEND);
            eventually(true, isAnswered);
        }
    }

    @Test
    void theMetadataHasEachProperty() throws IOException {
        Json metadata =
                Json.parse(Files.readString(Path.of("src/main/resources/META-INF/spring-configuration-metadata.json")));
        assertEquals(
                propertiesOf("weir", WeirProperties.class).toList(),
                metadata.list("properties", Json.class).stream()
                        .map(property -> property.text("name"))
                        .toList());
    }

    private static Stream<String> propertiesOf(String name, Class<?> type) {
        if (!type.isRecord()) {
            return Stream.of(name.replaceAll("[A-Z]", "-$0").toLowerCase(Locale.ROOT));
        }
        return Stream.of(type.getRecordComponents())
                .flatMap(part -> propertiesOf(name + "." + part.getName(), part.getType()));
    }
}
