import { Domains } from "@/features/destinations/Domains";
import { OperatorPauses, PauseButton } from "@/features/destinations/pauses";
import { DESTINATION_TABS } from "@/features/tabs";
import { useParams } from "@/lib";
import { Page, Tabs } from "@/ui";
import { Connections } from "./Connections";
import { DestinationPanel } from "./DestinationPanel";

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
      <Tabs tabs={DESTINATION_TABS} />
      <OperatorPauses />
      {showsConnections ? <Connections /> : <Domains selected={name} />}
    </Page>
  );
}
