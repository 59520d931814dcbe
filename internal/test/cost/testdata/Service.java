import io.lettuce.core.RedisClient;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.sync.RedisCommands;
import io.weir.client.Weir;
import io.weir.client.servlet.WeirFilter;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import org.apache.catalina.Context;
import org.apache.catalina.connector.Connector;
import org.apache.catalina.startup.Tomcat;

/** The Java service of BenchmarkDefaults. It asks the nodes in NODES, or else the Redis in REDIS. */
public final class Service extends HttpServlet {
    public static void main(String[] arguments) throws Exception {
        String[] address = arguments[0].split(":");
        Tomcat tomcat = new Tomcat();
        tomcat.setBaseDir(System.getenv("XDG_STATE_HOME"));
        tomcat.setPort(Integer.parseInt(address[1]));
        Connector connector = tomcat.getConnector();
        connector.setProperty("address", address[0]);
        connector.setProperty("maxKeepAliveRequests", "-1");
        connector.setProperty("keepAliveTimeout", "-1");

        String nodes = System.getenv("NODES");
        Filter limit = nodes != null ? byWeir(nodes) : byScript(System.getenv("REDIS"), System.getenv("SCRIPT"));
        Context context = tomcat.addContext("", null);
        context.addServletContainerInitializer(
                (classes, servlets) -> {
                    servlets.addServlet("page", new Service()).addMapping("/");
                    servlets.addFilter("limit", limit).addMappingForUrlPatterns(null, true, "/*");
                },
                null);
        tomcat.start();
        tomcat.getServer().await();
    }

    @Override
    protected void doGet(HttpServletRequest request, HttpServletResponse response) throws IOException {
        response.getWriter().write("ok");
    }

    private static Filter byWeir(String nodes) {
        String[] urls = Arrays.stream(nodes.split(",")).map(node -> "http://" + node).toArray(String[]::new);
        return WeirFilter.builder(Weir.builder(urls).domain("bench").build())
                .header("client_ip", "X-Forwarded-For")
                .header("client", "X-Client")
                .header("tier", "X-Tier")
                .build();
    }

    private static Filter byScript(String address, String script) {
        RedisCommands<String, String> store = RedisClient.create("redis://" + address).connect().sync();
        return (request, response, chain) -> {
            String[] keys = {((HttpServletRequest) request).getHeader("X-Forwarded-For")};
            List<Long> result = store.evalsha(script, ScriptOutputType.MULTI, keys, "600000", "100");
            if (result.get(0) == 1) {
                chain.doFilter(request, response);
            } else {
                ((HttpServletResponse) response).setStatus(429);
            }
        };
    }
}
