import { Component, type ReactNode, Suspense } from "react";
import { errorText } from "@/api";
import { Button } from "./Button";
import { Loading, Notice } from "./Notice";

/** Surrounds what loads on demand. After an upgrade its script may be gone; a reload helps. */
export class Boundary extends Component<{ children: ReactNode }, { error?: unknown }> {
  override state: { error?: unknown } = {};

  static getDerivedStateFromError(error: unknown) {
    return { error };
  }

  override render() {
    if (!this.state.error) return <Suspense fallback={<Loading />}>{this.props.children}</Suspense>;
    return (
      <Notice
        tone="trouble"
        title="This view could not be loaded."
        actions={<Button onClick={() => location.reload()}>Reload</Button>}
      >
        The node may be down, or may have been upgraded.
        <p className="soft">{errorText(this.state.error)}</p>
      </Notice>
    );
  }
}
