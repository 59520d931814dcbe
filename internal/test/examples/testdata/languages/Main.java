import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import org.apache.catalina.startup.Tomcat;
import org.apache.tomcat.util.descriptor.web.FilterDef;
import org.apache.tomcat.util.descriptor.web.FilterMap;

/** Serves hello behind the filter of docs/languages.md, on the port that its argument names. */
public class Main {
    public static void main(String[] args) throws Exception {
        var tomcat = new Tomcat();
        tomcat.setPort(Integer.parseInt(args[0]));
        tomcat.getConnector().setProperty("address", "127.0.0.1");
        var context = new org.apache.catalina.core.StandardContext();
        context.setPath("");
        context.setIgnoreAnnotations(true);
        context.addLifecycleListener(new Tomcat.FixContextListener());
        tomcat.getHost().addChild(context);
        Tomcat.addServlet(context, "hello", new HttpServlet() {
            @Override
            protected void doGet(HttpServletRequest request, HttpServletResponse response) throws IOException {
                response.getWriter().write("hello");
            }
        });
        context.addServletMapping("/*", "hello");
        var filter = new FilterDef();
        filter.setFilterName("weir");
        filter.setFilter(new WeirFilter());
        context.addFilterDef(filter);
        var all = new FilterMap();
        all.setFilterName("weir");
        all.addURLPattern("/*");
        context.addFilterMap(all);
        tomcat.start();
        tomcat.getServer().await();
    }
}
