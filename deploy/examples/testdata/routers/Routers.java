package routers;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.HexFormat;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestHeader;
import org.springframework.web.bind.annotation.RestController;

/** The application that routers_test.go describes, in Spring MVC. */
@SpringBootApplication
@RestController
public class Routers {
    public static void main(String[] args) {
        String node = System.getenv("NODE_URL");
        SpringApplication.run(
                Routers.class,
                "--server.address=127.0.0.1",
                "--server.port=" + System.getenv("PORT"),
                "--logging.level.root=error",
                "--weir.nodes=" + node,
                "--weir.domain=site",
                "--weir.timeout=60s",
                "--weir.filter.headers.api_key=X-Api-Key",
                "--weir.filter.enabled=" + !System.getenv("LIMITER").isEmpty());
    }

    @GetMapping("/")
    ResponseEntity<Void> home(@RequestHeader("X-Api-Key") String key) {
        return served("home", key);
    }

    @GetMapping("/v1/orders/**")
    ResponseEntity<Void> orders(@RequestHeader("X-Api-Key") String key) {
        return served("orders", key);
    }

    @PostMapping("/login")
    ResponseEntity<Void> login(@RequestHeader("X-Api-Key") String key) {
        return served("login", key);
    }

    @GetMapping("/projects/{project}/export")
    ResponseEntity<Void> export(@RequestHeader("X-Api-Key") String key, @PathVariable("project") String project) {
        return ResponseEntity.ok()
                .headers(served("export", key).getHeaders())
                .header("X-Project", HexFormat.of().formatHex(project.getBytes(UTF_8)))
                .build();
    }

    private static ResponseEntity<Void> served(String handler, String key) {
        return ResponseEntity.ok()
                .header("X-Served", handler + "=" + HexFormat.of().formatHex(key.getBytes(UTF_8)))
                .build();
    }
}
