package io.weir.client.spring;

import io.weir.client.Check;
import io.weir.client.DeniedException;
import io.weir.client.Reservation;
import io.weir.client.Verdict;
import io.weir.client.Weir;
import io.weir.client.internal.Addresses;
import io.weir.client.internal.Rate;
import java.net.InetAddress;
import java.text.Normalizer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.security.authentication.AuthenticationManager;
import org.springframework.security.authentication.AuthenticationServiceException;
import org.springframework.security.authentication.ProviderNotFoundException;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.core.Authentication;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.context.request.ServletRequestAttributes;

/**
 * Limits the failed logins of each account and of each address. It reserves a hit before a password is compared, so
 * parallel guesses cannot overrun the limit, and gives it back if the password is right.
 */
final class LoginGuard {
    /** By default an address may fail so many times as often as an account, since an office has many users. */
    private static final int ADDRESS_FACTOR = 10;

    private static final int STRIPES = 1024;
    private static final Duration LONGEST_WAIT = Duration.ofSeconds(10);

    /** Takes a denial to {@link LoginDenialFilter}. Spring Security would answer its own kind as a wrong password. */
    static final class Denial extends RuntimeException {
        private static final long serialVersionUID = 1;

        final transient Verdict verdict;

        Denial(DeniedException cause) {
            super("too many failed logins", cause);
            verdict = cause.verdict();
        }
    }

    private final Weir weir;
    private final String accountRate;
    private final String addressRate;

    /** Is set while a login is guarded, since a manager also asks its parent. */
    @SuppressWarnings("ThreadLocalUsage") // each application has a guard of its own
    private final ThreadLocal<Boolean> guarding = new ThreadLocal<>();

    /**
     * Lets the logins of one account take turns. With Basic, each request is a login, and many at once with the right
     * password would otherwise use up the limit by their reservations.
     */
    private final List<Semaphore> turns;

    LoginGuard(Weir weir, String accountRate, @Nullable String addressRate) {
        Rate rate = Rate.parse(accountRate);
        this.weir = weir;
        this.accountRate = accountRate;
        String period = accountRate.substring(accountRate.indexOf('/'));
        this.addressRate = addressRate == null ? (ADDRESS_FACTOR * rate.count()) + period : addressRate;
        int atOnce = (int) Math.max(Math.min(rate.count() / 2, Integer.MAX_VALUE), 1);
        turns = Stream.generate(() -> new Semaphore(atOnce, true))
                .limit(STRIPES)
                .toList();
    }

    Authentication authenticate(AuthenticationManager manager, Authentication login) {
        if (!(login instanceof UsernamePasswordAuthenticationToken) || guarding.get() != null) {
            return manager.authenticate(login);
        }
        // Stores of users often ignore such differences, so they must not give an account further counts.
        String account = Normalizer.normalize(login.getName(), Normalizer.Form.NFKD)
                .replaceAll("\\p{M}", "")
                .strip()
                .toLowerCase(Locale.ROOT);
        Semaphore turn = turns.get(Math.floorMod(account.hashCode(), STRIPES));
        boolean hasTurn = awaitTurn(turn);
        guarding.set(true);
        try (Reservation reservation = reserve(account)) {
            try {
                Authentication result = manager.authenticate(login);
                reservation.cancel();
                return result;
            } catch (AuthenticationServiceException | ProviderNotFoundException e) {
                reservation.cancel(); // no password was compared
                throw e;
            }
        } finally {
            guarding.remove();
            turn.release(hasTurn ? 1 : 0);
        }
    }

    /** A login that gets no turn in time goes on without one. The limit still holds for it. */
    private static boolean awaitTurn(Semaphore turn) {
        try {
            return turn.tryAcquire(LONGEST_WAIT.toMillis(), TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    private Reservation reserve(String account) {
        List<Check> checks = new ArrayList<>();
        checks.add(Check.limit(account.isEmpty() ? " " : account, accountRate).name("login-account"));
        if (RequestContextHolder.getRequestAttributes() instanceof ServletRequestAttributes current) {
            InetAddress address = Addresses.parse(
                    Objects.requireNonNullElse(current.getRequest().getRemoteAddr(), ""));
            if (address != null) {
                checks.add(Check.limit(Addresses.key(address), addressRate).name("login-address"));
            }
        }
        try {
            return weir.reserve(checks);
        } catch (DeniedException e) {
            throw new Denial(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AuthenticationServiceException("the login was interrupted", e);
        }
    }
}
