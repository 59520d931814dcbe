import { NextResponse } from "next/server";
import { withLimit } from "weir-client";
import { key, weir } from "./limits.js";

export default withLimit(weir, { rate: "3/h", key, counts: (status) => status === 401 }, () => NextResponse.next());
export const config = { matcher: "/guarded" };
