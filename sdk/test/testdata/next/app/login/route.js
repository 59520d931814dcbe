import { notFound, redirect } from "next/navigation";
import { withLimit } from "weir-client";
import { key, weir } from "../../limits.js";

export const GET = withLimit(weir, { rate: "2/h", key, counts: (status) => status >= 400 },
  (request) => (request.nextUrl.searchParams.get("do") === "redirect" ? redirect("/orders") : notFound()));
