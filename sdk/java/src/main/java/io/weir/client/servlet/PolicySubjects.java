package io.weir.client.servlet;

import io.weir.client.Check;
import io.weir.client.LimitStatus;
import io.weir.client.Verdict;
import io.weir.client.Weir;
import io.weir.client.WeirException;
import io.weir.client.internal.Addresses;
import jakarta.servlet.http.HttpServletRequest;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** The check of a request by policies. It also warns of policies that write the path of a route in another way. */
final class PolicySubjects implements Subjects {
    /** So many paths are compared in a minute. Each costs a peek or two. */
    private static final int MAX_COMPARED = 16;

    private final Weir weir;
    private final Map<String, Hook> hooks;

    /** The attributes whose values are credentials. */
    private final List<String> secrets;

    private final Set<String> compared = ConcurrentHashMap.newKeySet();
    private volatile long comparedSince = System.nanoTime();

    PolicySubjects(Weir weir, Map<String, Hook> hooks, List<String> secrets) {
        this.weir = weir;
        this.hooks = hooks;
        this.secrets = secrets;
    }

    @Override
    public List<Check> checksOf(HttpServletRequest request) {
        return List.of(Check.of(attributesOf(request)));
    }

    @Override
    public void allowed(HttpServletRequest request, Verdict verdict) {
        String whole = request.getRequestURI();
        boolean hasFinalSlash = whole.length() > 1 && whole.endsWith("/");
        boolean hasOtherSpelling = hasFinalSlash || !request.getContextPath().isEmpty();
        if (!hasOtherSpelling || hooks.containsKey("path") || !startsComparison(request.getMethod() + " " + whole)) {
            return;
        }
        String checked = RequestAttributes.path(request);
        if (!request.getContextPath().isEmpty()) {
            compare(request, verdict, RequestAttributes.decode(whole), "write its path without the context path");
        }
        if (checked.length() > 1 && checked.endsWith("/")) {
            String advice = "if the path with a final slash has the same route, add it to the policy";
            compare(request, verdict, checked.substring(0, checked.length() - 1), advice);
        }
    }

    private Map<String, @Nullable Object> attributesOf(HttpServletRequest request) {
        Map<String, @Nullable Object> attributes = new HashMap<>();
        hooks.forEach((name, hook) -> attributes.put(name, hook.valueOf(request)));
        for (String name : secrets) {
            if (attributes.get(name) != null) {
                attributes.merge("weir.secret", name, (others, own) -> others + "," + own);
            }
        }
        attributes.putIfAbsent("method", request.getMethod());
        if (attributes.putIfAbsent("path", RequestAttributes.path(request)) == null) {
            attributes.put("weir.raw_path", RequestAttributes.rawPath(request));
        }
        attributes.putIfAbsent("host", RequestAttributes.host(request));
        attributes.computeIfAbsent("user", name -> RequestAttributes.user(request, weir));
        attributes.computeIfAbsent("client_ip", name -> Addresses.format(RequestAttributes.address(request, weir)));
        return attributes;
    }

    /** Records a request, and reports whether it is new and there is room for it in this minute. */
    private boolean startsComparison(String request) {
        if (System.nanoTime() - comparedSince > TimeUnit.MINUTES.toNanos(1)) {
            comparedSince = System.nanoTime();
            compared.clear();
        }
        return compared.size() < MAX_COMPARED && compared.add(request);
    }

    private void compare(HttpServletRequest request, Verdict verdict, String path, String advice) {
        Map<String, @Nullable Object> attributes = attributesOf(request);
        attributes.put("path", path);
        List<String> applied =
                verdict.limits().stream().map(LimitStatus::policy).toList();
        try {
            for (LimitStatus limit : weir.peek(Check.of(attributes)).limits()) {
                if (!applied.contains(limit.policy())) {
                    weir.warn("policy " + limit.policy() + " was not applied to a request that it seems to be for: "
                            + advice);
                }
            }
        } catch (WeirException e) {
            weir.warn("another spelling of a path was not compared with the policies: " + e.getMessage());
        }
    }
}
