package io.weir.client.spring;

import java.util.stream.Stream;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.ssl.SslAutoConfiguration;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.ImportSelector;
import org.springframework.core.env.Environment;
import org.springframework.core.type.AnnotationMetadata;

/** Applies the limits in a test with @WebMvcTest. One that names no nodes still starts, with a warning. */
@AutoConfiguration
@Import(SliceConfiguration.Selector.class)
class SliceConfiguration {
    record Selector(Environment environment) implements ImportSelector {
        @Override
        public String[] selectImports(AnnotationMetadata importer) {
            if (Stream.of("weir.nodes", "weir.nodes[0]", "weir.enabled").noneMatch(environment::containsProperty)) {
                WeirAutoConfiguration.warnOfNoLimits("this test does not set weir.nodes");
                return new String[0];
            }
            return new String[] {SslAutoConfiguration.class.getName(), WeirAutoConfiguration.class.getName()};
        }
    }
}
