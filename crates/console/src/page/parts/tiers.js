// The sizes of tiered topics and of their partitions.

import { bytes } from "../lib/format.js";
import { totalOf } from "./boxes.js";

const isTiered = (row) => row.remote_size !== null || row.remote_size_at_least != null;

export function sizesOf(topic) {
  if (!isTiered(topic)) return [["Size", totalOf(topic, "size", bytes)]];
  return [
    ["Local size", totalOf(topic, "size", bytes)],
    ["Remote size", totalOf(topic, "remote_size", bytes)],
    ["Copy lag", totalOf(topic, "copy_lag", bytes)],
  ];
}

/** The first is the size. A table with many other columns has no room for more. */
export function remoteColumns(rows) {
  if (!rows.some(isTiered)) return [];
  return [
    { title: "Remote size", kind: "number", cell: (row) => totalOf(row, "remote_size", bytes) },
    { title: "Copy lag", kind: "number minor", cell: (row) => totalOf(row, "copy_lag", bytes) },
  ];
}
