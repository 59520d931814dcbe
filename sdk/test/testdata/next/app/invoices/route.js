import { withLimit } from "weir-client";
import { key, weir } from "../../limits.js";

export const GET = withLimit(weir, { rate: "3/day", key }, () => new Response("invoices"));
