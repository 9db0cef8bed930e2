import { Page } from "@/ui";

export default function DeadLettersPage() {
  return <Page title="Dead letters" />;
}
