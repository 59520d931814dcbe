package io.weir.client.servlet;

import io.weir.client.Check;
import io.weir.client.Verdict;
import jakarta.servlet.http.HttpServletRequest;
import java.util.List;

/** Says what a filter counts of a request. */
interface Subjects {
    List<Check> checksOf(HttpServletRequest request);

    /** Gets the verdict of a node that has allowed the request. */
    default void allowed(HttpServletRequest request, Verdict verdict) {}
}
