export interface Named {
  /** Set by tools/dialogs.mjs. */
  source?: string;
}

/** Tells the browser tests that a dialog was shown or its form submitted. Nothing else listens. */
export function reportUse(source: string | undefined) {
  if (source) dispatchEvent(new CustomEvent("dialog-used", { detail: source }));
}
