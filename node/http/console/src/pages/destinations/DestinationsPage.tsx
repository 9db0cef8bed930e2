import { Page } from "@/ui";

export default function DestinationsPage() {
  return <Page title="Destinations" />;
}
