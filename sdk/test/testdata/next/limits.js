import { Client } from "weir-client";

export const weir = new Client({ nodes: process.env.NODES, domain: "site", timeout: 10000 });
export const key = (request) => new URL(request.url).searchParams.get("user");
