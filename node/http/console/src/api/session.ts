import type { DescMethod } from "@bufbuild/protobuf";
import { type ConsoleSession, Sessions } from "@proto/accounts_pb";
import { useQuery } from "@tanstack/react-query";
import { createContext, useContext } from "react";
import { errorText } from "./errors";
import { mayCall } from "./roles";
import { queryClient, read, SESSION_KEY } from "./transport";

export interface LoginState {
  session?: ConsoleSession;
  /** `session` has ended. It is kept, so that the page and its drafts stay during the next login. */
  expired?: boolean;
  problem: string;
}

async function readLoginState(): Promise<LoginState> {
  const before = queryClient.getQueryData<LoginState>(SESSION_KEY);
  try {
    const { session, problem } = await read(Sessions.method.sessionShow, {});
    return session || !before?.session
      ? { session, problem }
      : { ...before, expired: true, problem };
  } catch (error) {
    return { ...before, problem: errorText(error) };
  }
}

/** Undefined until the first answer. */
export function useLoginState(): LoginState | undefined {
  return useQuery({ queryKey: SESSION_KEY, queryFn: readLoginState, refetchInterval: 30_000 }).data;
}

export const SessionContext = createContext<ConsoleSession | undefined>(undefined);

/** Undefined for a visitor, who sees only the overview. */
export const useSession = () => useContext(SessionContext);

export const useMayCall = (method: DescMethod | undefined): boolean =>
  mayCall(useSession()?.role, method);
