// Parses the JSON of verdicts. Most of it is descriptions, and few of those differ, so each is parsed once.

import type { Json } from "./verdict.js";

const FIELD = '"description":'; // cannot be part of a JSON string, whose quotes are escaped
const MAX_KEPT = 16;
const MAX_LENGTH = 16 << 10; // characters of a kept description

/** The last descriptions, oldest first. Verdicts share the values, so nothing may change them. */
const kept: { text: string; value: Json }[] = [];

export const itemsOf = (data: Json): Json[] => data.responses ?? [data];

/** Returns what JSON.parse returns for the response to a check or a batch. */
export function parseVerdicts(body: string): Json {
  let [shortened, copied] = ["", 0]; // shortened has an index of kept in place of each kept description
  for (let at = body.indexOf(FIELD); at >= 0; at = body.indexOf(FIELD, at)) {
    at += FIELD.length;
    const start = at;
    const index = kept.findIndex(({ text }) => body.slice(start, start + text.length) === text); // startsWith is slower
    if (index < 0) continue;
    shortened += body.slice(copied, start) + index;
    copied = start + kept[index].text.length;
    at = copied;
  }
  const data = JSON.parse(shortened + body.slice(copied));
  let unknown: Json | undefined;
  for (const item of itemsOf(data)) {
    if (copied > 0 && typeof item.description === "number") item.description = kept[item.description].value;
    else if (item.description?.policies) unknown ??= item.description;
  }
  if (unknown) keep(unknown, body);
  return data;
}

function keep(value: Json, body: string): void {
  const text = JSON.stringify(value);
  if (text.length > MAX_LENGTH || !body.includes(text)) return; // a node may write a character or a number in another way
  if (kept.length === MAX_KEPT) kept.shift();
  kept.push({ text, value });
}
