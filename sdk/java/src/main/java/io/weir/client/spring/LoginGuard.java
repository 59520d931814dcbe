package io.weir.client.spring;

import io.weir.client.Check;
import io.weir.client.DeniedException;
import io.weir.client.Reservation;
import io.weir.client.Verdict;
import io.weir.client.Weir;
import io.weir.client.WeirException;
import io.weir.client.internal.Addresses;
import io.weir.client.internal.Digest;
import io.weir.client.internal.Principals;
import io.weir.client.internal.Rate;
import java.net.InetAddress;
import java.text.Normalizer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.security.authentication.AnonymousAuthenticationToken;
import org.springframework.security.authentication.AuthenticationManager;
import org.springframework.security.authentication.AuthenticationServiceException;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.core.Authentication;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.context.request.ServletRequestAttributes;

/**
 * Limits the failed logins of each account and of each address. It reserves a hit before a password is compared, so
 * parallel guesses cannot overrun the limit, and gives it back only if the login succeeds. The type of a failure
 * does not show whether a provider has compared the password, so every failure counts.
 */
final class LoginGuard {
    /** By default an address may fail so many times as often as an account, since an office has many users. */
    private static final int ADDRESS_FACTOR = 10;

    private static final int STRIPES = 1024;
    private static final Duration LONGEST_WAIT = Duration.ofSeconds(10);

    /** Takes a denial to {@link LoginDenialFilter}. Spring Security would answer its own kind as a wrong password. */
    static final class Denial extends RuntimeException {
        private static final long serialVersionUID = 1;

        /** It is null if nodes have refused the key. */
        final transient @Nullable Verdict verdict;

        Denial(WeirException cause) {
            super(cause instanceof DeniedException ? "too many failed logins" : "the login was not counted", cause);
            verdict = cause instanceof DeniedException denied ? denied.verdict() : null;
        }
    }

    private final Weir weir;
    private final String accountRate;
    private final String addressRate;
    private final RightLogins rightLogins = new RightLogins();

    /** Is set while a login is guarded, since a manager also asks its parent. */
    @SuppressWarnings("ThreadLocalUsage") // each application has a guard of its own
    private final ThreadLocal<Boolean> guarding = new ThreadLocal<>();

    /**
     * Lets the logins of one account take turns. With Basic, each request is a login, and many at once with the right
     * password would otherwise use up the limit by their reservations.
     */
    private final List<Semaphore> turns;

    /** The types of logins that were reported as not counted. */
    private final Set<String> reported = ConcurrentHashMap.newKeySet();

    LoginGuard(Weir weir, String accountRate, @Nullable String addressRate) {
        Rate rate = Rate.parse(accountRate);
        this.weir = weir;
        this.accountRate = accountRate;
        String period = accountRate.substring(accountRate.indexOf('/'));
        this.addressRate = addressRate == null ? (ADDRESS_FACTOR * rate.count()) + period : addressRate;
        int atOnce = Math.clamp(rate.count() / 2, 1, Integer.MAX_VALUE);
        turns = Stream.generate(() -> new Semaphore(atOnce, true))
                .limit(STRIPES)
                .toList();
    }

    Authentication authenticate(AuthenticationManager manager, Authentication login) {
        if (guarding.get() != null) {
            return manager.authenticate(login);
        } else if (!(login instanceof UsernamePasswordAuthenticationToken)) {
            return authenticateUncounted(manager, login);
        }
        guarding.set(true);
        try {
            return authenticateCounted(manager, login);
        } finally {
            guarding.remove();
        }
    }

    private Authentication authenticateCounted(AuthenticationManager manager, Authentication login) {
        String account = accountOf(login);
        String address = addressKey();
        List<Check> checks = checksOf(account, address);
        String hash = rightLogins.hashOf(login, address);
        Semaphore turn = turns.get(Math.floorMod(account.hashCode(), STRIPES));
        boolean hasTurn = awaitTurn(turn);
        try {
            // A repeat peeks in its turn. Otherwise the right one of many parallel guesses would overtake the others.
            boolean isRepeat = hasTurn
                    && rightLogins.contains(hash)
                    && checks.stream().map(weir::peek).allMatch(Verdict::allowed);
            if (!isRepeat) {
                return authenticateReserved(manager, login, checks, hash);
            }
        } finally {
            turn.release(hasTurn ? 1 : 0);
        }
        return authenticateRepeat(manager, login, checks, hash);
    }

    private Authentication authenticateReserved(
            AuthenticationManager manager, Authentication login, List<Check> checks, String hash) {
        try (Reservation reservation = reserve(checks)) {
            Authentication result = manager.authenticate(login);
            if (isSuccess(result)) {
                rightLogins.record(hash, true);
                reservation.cancel();
            }
            return result;
        }
    }

    /** A login that was right a moment ago is no guess, so it holds no hit. It counts afterwards if it fails. */
    private Authentication authenticateRepeat(
            AuthenticationManager manager, Authentication login, List<Check> checks, String hash) {
        Authentication result = null;
        try {
            result = manager.authenticate(login);
            return result;
        } finally {
            rightLogins.record(hash, isSuccess(result));
            if (!isSuccess(result)) {
                weir.batch(checks);
            }
        }
    }

    /** Reports the first failure of each type that may hold a password or a short code. */
    private Authentication authenticateUncounted(AuthenticationManager manager, Authentication login) {
        Authentication result = null;
        try {
            result = manager.authenticate(login);
            return result;
        } finally {
            String type = login.getClass().getName();
            boolean mayBeGuessed = !type.startsWith("org.springframework.security.") || type.contains("OneTimeToken");
            if (!isSuccess(result) && mayBeGuessed && reported.add(type)) {
                weir.warn("weir.login.rate does not count failed logins of the type " + type
                        + ": if they can be guessed, "
                        + "use a UsernamePasswordAuthenticationToken, or a policy with weir.filter.order=-101");
            }
        }
    }

    private static boolean isSuccess(@Nullable Authentication result) {
        return result != null && result.isAuthenticated() && !(result instanceof AnonymousAuthenticationToken);
    }

    private String accountOf(Authentication login) {
        // Stores of users often ignore such differences, so they must not give an account further counts.
        String account = Normalizer.normalize(login.getName(), Normalizer.Form.NFKD)
                .replaceAll("\\p{M}", "")
                .strip()
                .toLowerCase(Locale.ROOT);
        // The client chooses a string, so it may look like the description of an object.
        String nameless = login.getPrincipal() instanceof String ? null : Principals.namelessType(login);
        if (nameless == null) {
            return account;
        }
        weir.warn("the principal " + nameless + " of a login has no name, so each change of its fields begins a new "
                + "count for the account: let it implement java.security.Principal");
        return Digest.of(account); // the fields may hold secrets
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

    /** Returns the key of the current request's address, or "" if that is not known. */
    private static String addressKey() {
        if (RequestContextHolder.getRequestAttributes() instanceof ServletRequestAttributes current) {
            InetAddress address = Addresses.parseRemote(
                    Objects.requireNonNullElse(current.getRequest().getRemoteAddr(), ""));
            return address == null ? "" : Addresses.key(address);
        }
        return "";
    }

    private List<Check> checksOf(String account, String address) {
        List<Check> checks = new ArrayList<>();
        checks.add(Check.limit(account.isEmpty() ? " " : account, accountRate).name("login-account"));
        if (!address.isEmpty()) {
            checks.add(Check.limit(address, addressRate).name("login-address"));
        }
        return checks;
    }

    private Reservation reserve(List<Check> checks) {
        try {
            return weir.reserve(checks);
        } catch (WeirException e) {
            throw e instanceof DeniedException || e.kind() == WeirException.Kind.REFUSED ? new Denial(e) : e;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AuthenticationServiceException("the login was interrupted", e);
        }
    }
}
