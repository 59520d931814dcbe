// Follows a Response of the web APIs to its end.

import type { Ticket } from "./admission.js";
import { after } from "./node.js";

const UNREAD_TIME = 1000; // milliseconds after which a body that nobody has begun to read counts as dropped

/** Returns a copy of a body that calls end when it is complete, fails, is cancelled or is dropped. */
function followed<Part>(body: ReadableStream<Part>, end: () => Promise<void>): ReadableStream<Part> {
  const reader = body.getReader();
  const unread = after(UNREAD_TIME, () => void end(), true);
  let cancelled = false;
  return new ReadableStream({
    async pull(controller) {
      clearTimeout(unread);
      const part = await reader.read().catch(async (error) => {
        await end();
        throw error;
      });
      if (cancelled) return;
      if (!part.done) return controller.enqueue(part.value);
      await end(); // a serverless platform may freeze the process once the body is closed
      controller.close();
    },
    cancel(reason) {
      cancelled = true;
      return reader.cancel(reason).finally(end);
    },
  }, { highWaterMark: 0 });
}

export function denialResponse(ticket: Ticket): Response {
  const { status, contentType, body } = ticket.denial();
  return new Response(body, { status, headers: { "Content-Type": contentType } });
}

/** Reports whether a response only tells Next.js to go on to a route. */
const goesOn = ({ headers }: Response) => headers.has("x-middleware-next") || headers.has("x-middleware-rewrite");

/** Returns the response of answer with the ticket's fields, and ends the ticket with it. */
export async function respond(
  ticket: Ticket, { method, signal }: Request, answer: () => Response | void | Promise<Response | void>,
): Promise<Response | undefined> {
  let status = 0;
  const end = () => {
    signal.removeEventListener("abort", end);
    return ticket.end(status);
  };
  if (ticket.open) signal.addEventListener("abort", end);
  ticket.endAtClose = end;
  try {
    const response = await answer();
    if (response && typeof response.headers?.get !== "function") {
      throw new TypeError("weir: the limited function has not returned a Response: in Hono, use honoLimit");
    }
    if (!response || goesOn(response)) {
      ticket.missesResponse();
    } else {
      status = response.status;
      ticket.readHeaders((field) => response.headers.get(field));
    }
    if (!response) return end().then(() => undefined);
    let body = response.body;
    if (ticket.open && body && method !== "HEAD" && !signal.aborted) body = followed(body, end);
    else await end();
    if (response.status < 200 || (!ticket.open && ticket.fields.length === 0)) return response;
    // The headers of a redirect or of a fetched response are immutable. This copy also keeps encodeBody of workerd.
    const copy = new Response(body, response);
    for (const [name, value] of ticket.fields) copy.headers[name.startsWith("RateLimit") ? "append" : "set"](name, value);
    return copy;
  } catch (error) {
    status = ticket.threw(error);
    await end();
    throw error;
  }
}
