import {
  create,
  type DescMessage,
  type DescMethodUnary,
  type MessageInitShape,
  type MessageShape,
  toJson,
} from "@bufbuild/protobuf";
import {
  type InfiniteData,
  type UseInfiniteQueryResult,
  useInfiniteQuery,
  useQuery,
} from "@tanstack/react-query";
import { useEffect } from "react";
import { read } from "./transport";

const POLL_MS = 5000;
const PAGE_ROWS_MIN = 50;

/** After an error, `data` is the last answer. */
export interface Query<T> {
  data: T | undefined;
  error: Error | null;
  dataUpdatedAt: number;
  refetch: () => unknown;
}

export interface ReadOptions {
  /** Milliseconds between polls, or false for none. A hidden tab never polls. */
  every?: number | false;
  enabled?: boolean;
  timeoutMs?: number;
}

function keyOf<I extends DescMessage>(method: DescMethodUnary<I>, input: MessageInitShape<I>) {
  return [method.parent.name, method.name, toJson(method.input, create(method.input, input))];
}

export function useRead<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  input: MessageInitShape<I>,
  { every = POLL_MS, enabled = true, timeoutMs }: ReadOptions = {},
) {
  return useQuery({
    queryKey: keyOf(method, input),
    queryFn: ({ signal }) => read(method, input, { signal, timeoutMs }),
    refetchInterval: every,
    refetchOnWindowFocus: every !== false,
    enabled,
  });
}

export interface Paging<I extends DescMessage, O extends DescMessage, Row> {
  rows: (response: MessageShape<O>) => Row[];
  /** The request's fields that select the next page; nothing after the last one. */
  next: (response: MessageShape<O>) => MessageInitShape<I> | undefined;
}

/** Loads one page after another while more are `wanted`. It stops at an error. */
export function useNextPage(query: UseInfiniteQueryResult<InfiniteData<unknown>>, wanted: boolean) {
  const { data, error, hasNextPage, isFetching, fetchNextPage } = query;
  // A fast answer can arrive before `isFetching` is rendered, so the effect depends on the pages.
  const incomplete = wanted && hasNextPage && !error && !isFetching && data;
  useEffect(() => {
    if (incomplete) void fetchNextPage({ cancelRefetch: false });
  }, [incomplete, fetchNextPage]);
}

/** A list in pages. It continues past empty pages, and polls only while it has a single page. */
export function usePages<I extends DescMessage, O extends DescMessage, Row>(
  method: DescMethodUnary<I, O>,
  input: MessageInitShape<I>,
  { rows, next, every = POLL_MS, enabled = true, timeoutMs }: Paging<I, O, Row> & ReadOptions,
) {
  const query = useInfiniteQuery({
    queryKey: [...keyOf(method, input), "pages"],
    queryFn: ({ signal, pageParam }) =>
      read(method, { ...input, ...pageParam }, { signal, timeoutMs }),
    initialPageParam: {} as object,
    getNextPageParam: (response) => next(response),
    refetchInterval: ({ state }) => ((state.data?.pages.length ?? 0) > 1 ? false : every),
    refetchOnWindowFocus: false,
    enabled,
  });
  const { error, dataUpdatedAt, refetch, hasNextPage, fetchNextPage } = query;
  const pages = query.data?.pages;
  const data = pages?.flatMap(rows);
  const last = pages?.at(-1);
  const tooFew = last && data && (data.length < PAGE_ROWS_MIN || rows(last).length === 0);
  useNextPage(query, Boolean(tooFew));
  return {
    data: data?.length === 0 && hasNextPage ? undefined : data,
    pages,
    error,
    dataUpdatedAt,
    refetch,
    more: hasNextPage ? () => void fetchNextPage() : undefined,
  };
}

/** Every page of a list, for exports and counts. */
export async function* allPages<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  input: MessageInitShape<I>,
  next: Paging<I, O, unknown>["next"],
  signal?: AbortSignal,
): AsyncGenerator<MessageShape<O>> {
  for (let page: object | undefined = {}; page;) {
    const response: MessageShape<O> = await read(method, { ...input, ...page }, { signal });
    yield response;
    page = next(response);
  }
}
