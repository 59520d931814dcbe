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
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/** Answers a login that the {@link LoginGuard} has denied. It stands before Spring Security. */
final class LoginDenialFilter implements Filter {
    /** Spring wraps an exception of a controller. */
    private static final int MAX_CAUSES = 8;

    private final WeirFilter denials;

    LoginDenialFilter(WeirFilter denials) {
        this.denials = denials;
    }

    @Override
    public void doFilter(ServletRequest request, ServletResponse response, FilterChain chain)
            throws IOException, ServletException {
        try {
            chain.doFilter(request, response);
        } catch (RuntimeException | ServletException e) {
            Optional<LoginGuard.Denial> denial = Stream.<Throwable>iterate(e, Objects::nonNull, Throwable::getCause)
                    .limit(MAX_CAUSES)
                    .filter(LoginGuard.Denial.class::isInstance)
                    .map(LoginGuard.Denial.class::cast)
                    .findFirst();
            if (denial.isEmpty() || response.isCommitted()) {
                throw e;
            }
            denials.deny((HttpServletRequest) request, (HttpServletResponse) response, denial.get().verdict);
        }
    }
}
