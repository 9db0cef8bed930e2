import type { DescMethod } from "@bufbuild/protobuf";
import type { LucideIcon } from "lucide-react";
import type { ComponentProps } from "react";
import { mayCall, requiredRole, roleName, useSession } from "@/api";

export interface ButtonProps extends ComponentProps<"button"> {
  kind?: "primary" | "danger" | "quiet";
  icon?: LucideIcon;
  /** The button is disabled for roles that may not call it. */
  method?: DescMethod;
}

export function Button({
  kind,
  icon: Icon,
  method,
  children,
  className = "",
  ...rest
}: ButtonProps) {
  const session = useSession();
  const refusal = method &&
    !mayCall(session?.role, method) && {
      disabled: true,
      title: `Needs the role ${roleName(requiredRole(method))}`,
    };
  return (
    <button type="button" className={`button ${kind ?? ""} ${className}`} {...rest} {...refusal}>
      {Icon && <Icon aria-hidden />}
      {children}
    </button>
  );
}
