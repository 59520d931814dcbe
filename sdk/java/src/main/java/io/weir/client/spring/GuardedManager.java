package io.weir.client.spring;

import java.util.function.Supplier;
import org.springframework.context.MessageSource;
import org.springframework.security.authentication.AuthenticationEventPublisher;
import org.springframework.security.authentication.ProviderManager;
import org.springframework.security.core.Authentication;

/** Takes the place of a {@link ProviderManager}, and passes its logins through the {@link LoginGuard}. */
final class GuardedManager extends ProviderManager {
    private final ProviderManager manager;
    private final Supplier<LoginGuard> guard;

    GuardedManager(ProviderManager manager, Supplier<LoginGuard> guard) {
        super(manager.getProviders(), manager);
        this.manager = manager;
        this.guard = guard;
    }

    @Override
    public Authentication authenticate(Authentication login) {
        return guard.get().authenticate(manager, login);
    }

    @Override
    public boolean isEraseCredentialsAfterAuthentication() {
        return manager.isEraseCredentialsAfterAuthentication();
    }

    @Override
    public void setEraseCredentialsAfterAuthentication(boolean erase) {
        manager.setEraseCredentialsAfterAuthentication(erase);
    }

    @Override
    public void setAuthenticationEventPublisher(AuthenticationEventPublisher publisher) {
        manager.setAuthenticationEventPublisher(publisher);
    }

    @Override
    public void setMessageSource(MessageSource messages) {
        manager.setMessageSource(messages);
    }
}
