import { autocompletion, type CompletionContext } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { type Diagnostic, lintGutter, lintKeymap, setDiagnostics } from "@codemirror/lint";
import { searchKeymap } from "@codemirror/search";
import { EditorState, type Text } from "@codemirror/state";
import {
  Decoration,
  EditorView,
  highlightSpecialChars,
  keymap,
  lineNumbers,
  MatchDecorator,
  placeholder,
  ViewPlugin,
} from "@codemirror/view";
import type { PolicyCheckResponse, PolicyProblem } from "@proto/admin_pb";
import { PolicySchema } from "@proto/config_pb";
import { useEffect, useEffectEvent, useRef, useState } from "react";
import { suggestions, TOKEN } from "./completion";

const KINDS = Object.entries({ comment: /^#/, string: /^["']/, value: /^([\dA-Z-]|true$|false$)/ });

const tokens = new MatchDecorator({
  regexp: new RegExp(TOKEN),
  decoration: ([token]) => {
    const kind = KINDS.find(([, pattern]) => pattern.test(token));
    return kind ? Decoration.mark({ class: `policy-${kind[0]}` }) : null;
  },
});

const highlighting = ViewPlugin.define(
  (view) => ({
    marks: tokens.createDeco(view),
    update(update) {
      this.marks = tokens.updateDeco(update, this.marks);
    },
  }),
  { decorations: ({ marks }) => marks },
);

function complete(context: CompletionContext) {
  const word = context.matchBefore(/\w*/);
  if (!word || (!word.text && !context.explicit)) return null;
  const options = suggestions(PolicySchema, context.state.sliceDoc(0, word.from));
  return { from: word.from, options, validFor: /^\w*$/ };
}

const EXTENSIONS = [
  lintGutter(),
  lineNumbers(),
  history(),
  highlighting,
  highlightSpecialChars(),
  placeholder("The defaults apply. Press Ctrl+Space to list the settings."),
  autocompletion({ override: [complete], icons: false }),
  keymap.of([...defaultKeymap, ...historyKeymap, ...searchKeymap, ...lintKeymap]),
  EditorView.lineWrapping,
  EditorView.contentAttributes.of({ "aria-label": "Policy text", tabindex: "0" }),
];

function diagnostics(
  doc: Text,
  severity: Diagnostic["severity"],
  problems: PolicyProblem[],
): Diagnostic[] {
  return problems
    .filter(({ line }) => line > 0)
    .map(({ line, text }) => {
      const { from, to } = doc.line(Math.min(line, doc.lines));
      return { from, to, severity, message: text };
    });
}

interface EditorProps {
  text: string;
  readOnly: boolean;
  check?: PolicyCheckResponse;
  onChange: (text: string) => void;
}

export default function Editor({ text, readOnly, check, onChange }: EditorProps) {
  const parent = useRef<HTMLDivElement>(null);
  const [view, setView] = useState<EditorView>();
  const initial = useEffectEvent(() => text);
  const edited = useEffectEvent(({ state }: EditorView) => {
    if (!state.doc.eq(state.toText(text))) onChange(state.doc.toString());
  });

  useEffect(() => {
    const created = new EditorView({
      parent: parent.current ?? undefined,
      doc: initial(),
      extensions: [
        EXTENSIONS,
        EditorState.readOnly.of(readOnly),
        EditorView.updateListener.of((update) => update.docChanged && edited(update.view)),
      ],
    });
    setView(created);
    return () => created.destroy();
  }, [readOnly]);

  useEffect(() => {
    if (!view || view.state.doc.eq(view.state.toText(text))) return;
    view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert: text } });
  }, [view, text]);

  useEffect(() => {
    if (!view || !check) return;
    const { doc } = view.state;
    view.dispatch(
      setDiagnostics(view.state, [
        ...diagnostics(doc, "error", check.problems),
        ...diagnostics(doc, "warning", check.warnings),
      ]),
    );
  }, [view, check]);

  return <div className="policy-editor" ref={parent} />;
}
