import { History, type TraceResponse } from "@proto/history_pb";
import { useInfiniteQuery } from "@tanstack/react-query";
import { useState } from "react";
import { read, useNextPage } from "@/api";
import { narrowedTo, resultsOf } from "@/features/messages/outcomes";
import { useZone, zone } from "@/lib";

const PAGE_ROWS = 50;

/** The node parses the query. */
export function searchRequest(query: string) {
  const utcOffsetMinutes = zone.get() === "UTC" ? 0 : -new Date().getTimezoneOffset();
  return { query, utcOffsetMinutes, withRejections: true };
}

export const nextPage = ({ nextPageToken }: TraceResponse) =>
  nextPageToken ? { pageToken: nextPageToken } : undefined;

/** Continues until it has a page of results, has searched everything, or is stopped. It never polls. */
export function useSearch(text: string) {
  const [goal, setGoal] = useState<{ text: string; rows: number }>();
  if (goal && goal.text !== text) setGoal(undefined);
  const query = useInfiniteQuery({
    queryKey: ["search", text, useZone()],
    queryFn: ({ signal, pageParam }) =>
      read(History.method.trace, { ...searchRequest(text), ...pageParam }, { signal }),
    initialPageParam: {} as object,
    getNextPageParam: nextPage,
    refetchOnWindowFocus: false,
    gcTime: 0,
  });
  const { error, dataUpdatedAt, refetch, hasNextPage, fetchNextPage } = query;
  const pages = query.data?.pages ?? [];
  const rows = pages
    .flatMap(resultsOf)
    .map((one) => narrowedTo(pages[0]?.criteria?.text ?? "", one, pages[0]?.criteria?.address));
  const searching = hasNextPage && !error && rows.length < (goal?.rows ?? PAGE_ROWS);
  useNextPage(query, searching);
  return {
    data: query.data && rows,
    error,
    dataUpdatedAt,
    refetch,
    pages,
    searching,
    complete: !hasNextPage,
    stop: () => setGoal({ text, rows: 0 }),
    more() {
      setGoal({ text, rows: rows.length + PAGE_ROWS });
      void fetchNextPage({ cancelRefetch: false });
    },
  };
}

export type Search = ReturnType<typeof useSearch>;
