import { useSession } from "@/api";

export function AccountMenu() {
  return <span className="wide-only">{useSession()?.name}</span>;
}
