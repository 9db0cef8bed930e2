import { Domains } from "@/features/destinations/Domains";
import { OperatorPauses, PauseButton } from "@/features/destinations/pauses";
import { useParams } from "@/lib";
import { Page } from "@/ui";
import { Connections } from "./Connections";
import { DestinationPanel } from "./DestinationPanel";
import { DestinationTabs } from "./DestinationTabs";

export default function DestinationsPage() {
  const { name, tab } = useParams();
  const showsConnections = tab === "connections";
  return (
    <Page
      title="Destinations"
      description="How each receiving domain treats your mail."
      actions={<PauseButton />}
      panel={name && <DestinationPanel key={name} destination={name} />}
    >
      <DestinationTabs current={showsConnections ? "Connections" : "Domains"} />
      <OperatorPauses />
      {showsConnections ? <Connections /> : <Domains selected={name} />}
    </Page>
  );
}
