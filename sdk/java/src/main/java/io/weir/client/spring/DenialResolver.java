package io.weir.client.spring;

import io.weir.client.DeniedException;
import io.weir.client.servlet.WeirFilter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.io.UncheckedIOException;
import org.jspecify.annotations.Nullable;
import org.springframework.core.Ordered;
import org.springframework.web.servlet.HandlerExceptionResolver;
import org.springframework.web.servlet.ModelAndView;

/** Answers a handler's {@link DeniedException} that no @ExceptionHandler has taken. */
record DenialResolver(WeirFilter denials) implements HandlerExceptionResolver, Ordered {
    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    @Override
    public @Nullable ModelAndView resolveException(
            HttpServletRequest request, HttpServletResponse response, @Nullable Object handler, Exception failure) {
        if (!(failure instanceof DeniedException denied) || response.isCommitted()) {
            return null;
        }
        try {
            denials.deny(request, response, denied.verdict());
            return new ModelAndView();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
