import type { DescMethod } from "@bufbuild/protobuf";
import type { LucideIcon } from "lucide-react";
import type { ComponentProps } from "react";
import { useMayCall } from "@/api";

export interface ButtonProps extends ComponentProps<"button"> {
  kind?: "primary" | "danger" | "quiet";
  icon?: LucideIcon;
  /** The button is hidden from roles that may not call it. */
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
  if (!useMayCall(method)) return null;
  return (
    <button type="button" className={`button ${kind ?? ""} ${className}`} {...rest}>
      {Icon && <Icon aria-hidden />}
      {children}
    </button>
  );
}
