package io.weir.client.servlet;

import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletRequestEvent;
import jakarta.servlet.ServletRequestListener;

/**
 * Ends each {@link Admission} when the container is done with its request. Filters then count by the status that an
 * outer filter or an error page has set for an exception. Without this listener, that status is taken to be 500.
 *
 * <p>Spring Boot registers it by itself. Elsewhere, call {@code context.addListener(new AdmissionListener())}.
 */
public final class AdmissionListener implements ServletRequestListener {
    private static final String ATTRIBUTE = AdmissionListener.class.getName();

    /** Makes a listener. One serves all filters. */
    public AdmissionListener() {}

    static boolean watches(ServletRequest request) {
        return request.getAttribute(ATTRIBUTE) != null;
    }

    @Override
    public void requestInitialized(ServletRequestEvent event) {
        event.getServletRequest().setAttribute(ATTRIBUTE, true);
    }

    @Override
    public void requestDestroyed(ServletRequestEvent event) {
        Admission admission = Admission.find(event.getServletRequest());
        if (admission != null) {
            admission.endWithResponse(event.getServletRequest());
        }
    }
}
