package io.weir.client.spring;

import io.weir.client.servlet.WeirFilter;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import org.springframework.core.Ordered;
import org.springframework.web.filter.RequestContextFilter;

/** Answers a login that the {@link LoginGuard} has denied. It stands before Spring Security. */
final class LoginDenialFilter implements Filter, Ordered {
    /** The application may have wrapped the denial in so many exceptions. */
    private static final int MAX_CAUSES = 8;

    /** Shows the guard the request. Spring Boot leaves its own such filter out with @EnableWebMvc. */
    private final Filter context = new RequestContextFilter();

    private final WeirFilter denials;

    LoginDenialFilter(WeirFilter denials) {
        this.denials = denials;
    }

    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE + 10;
    }

    @Override
    public void doFilter(ServletRequest request, ServletResponse response, FilterChain chain)
            throws IOException, ServletException {
        try {
            context.doFilter(request, response, chain);
        } catch (RuntimeException | ServletException e) {
            boolean answered = answer((HttpServletRequest) request, (HttpServletResponse) response, e);
            if (!answered) {
                throw e;
            }
        }
    }

    /** Writes the response and returns true if a failure is the denial of a login. */
    boolean answer(HttpServletRequest request, HttpServletResponse response, Throwable failure) throws IOException {
        Throwable cause = failure;
        for (int depth = 0; cause != null && depth < MAX_CAUSES && !response.isCommitted(); depth++) {
            if (cause instanceof LoginGuard.Denial denial) {
                if (denial.verdict == null) {
                    response.setStatus(500); // Spring Security may turn an error page into 401
                } else {
                    denials.deny(request, response, denial.verdict);
                }
                return true;
            }
            cause = cause.getCause();
        }
        return false;
    }
}
