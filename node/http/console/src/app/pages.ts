import {
  BadgeCheck,
  Ban,
  ChartLine,
  FileCog,
  Globe,
  Inbox,
  KeyRound,
  Layers,
  LayoutDashboard,
  type LucideIcon,
  Mail,
  MailX,
  ScrollText,
  Send,
  Server,
  Settings,
  ShieldAlert,
  Stethoscope,
  Users,
  Webhook,
  Zap,
} from "lucide-react";
import { type ComponentType, lazy } from "react";
import OverviewPage from "@/pages/overview/OverviewPage";

/** A page has either an icon in the sidebar, or the path of the entry it is `under`. */
interface PageEntry {
  path: string;
  title: string;
  icon?: LucideIcon;
  under?: string;
  view: ComponentType;
}

export const GROUPS: Record<string, PageEntry[]> = {
  Mail: [
    { path: "", title: "Overview", icon: LayoutDashboard, view: OverviewPage },
    {
      path: "messages",
      title: "Messages",
      icon: Mail,
      view: lazy(() => import("@/pages/messages/MessagesPage")),
    },
    {
      path: "queue",
      title: "Queue",
      icon: Layers,
      view: lazy(() => import("@/pages/queue/QueuePage")),
    },
    {
      path: "dead-letters",
      title: "Dead letters",
      icon: MailX,
      view: lazy(() => import("@/pages/dead-letters/DeadLettersPage")),
    },
    {
      path: "statistics",
      title: "Statistics",
      icon: ChartLine,
      view: lazy(() => import("@/pages/statistics/StatisticsPage")),
    },
  ],
  Sending: [
    {
      path: "destinations",
      title: "Destinations",
      icon: Globe,
      view: lazy(() => import("@/pages/destinations/DestinationsPage")),
    },
    {
      path: "pools",
      title: "IP pools",
      under: "destinations",
      view: lazy(() => import("@/pages/destinations/PoolsPage")),
    },
    {
      path: "mailings",
      title: "Mailings",
      icon: Send,
      view: lazy(() => import("@/pages/mailings/MailingsPage")),
    },
    {
      path: "new-mailing",
      title: "New mailing",
      under: "mailings",
      view: lazy(() => import("@/pages/new-mailing/NewMailingPage")),
    },
    {
      path: "suppressions",
      title: "Suppressions",
      icon: Ban,
      view: lazy(() => import("@/pages/suppressions/SuppressionsPage")),
    },
    {
      path: "senders",
      title: "Users and keys",
      icon: KeyRound,
      view: lazy(() => import("@/pages/senders/SendersPage")),
    },
    {
      path: "sending-domains",
      title: "Sending domains",
      icon: BadgeCheck,
      view: lazy(() => import("@/pages/sending-domains/SendingDomainsPage")),
    },
    {
      path: "webhooks",
      title: "Webhooks",
      icon: Webhook,
      view: lazy(() => import("@/pages/webhooks/WebhooksPage")),
    },
  ],
  Receiving: [
    {
      path: "hosted",
      title: "Hosted domains",
      icon: Inbox,
      view: lazy(() => import("@/pages/hosted/HostedPage")),
    },
    {
      path: "quarantine",
      title: "Quarantine",
      icon: ShieldAlert,
      view: lazy(() => import("@/pages/dead-letters/QuarantinePage")),
    },
  ],
  System: [
    {
      path: "cluster",
      title: "Cluster",
      icon: Server,
      view: lazy(() => import("@/pages/cluster/ClusterPage")),
    },
    {
      path: "doctor",
      title: "Doctor",
      icon: Stethoscope,
      view: lazy(() => import("@/pages/doctor/DoctorPage")),
    },
    {
      path: "actions",
      title: "Automatic actions",
      icon: Zap,
      view: lazy(() => import("@/pages/actions/ActionsPage")),
    },
    {
      path: "settings",
      title: "Settings",
      icon: Settings,
      view: lazy(() => import("@/pages/settings/SettingsPage")),
    },
    {
      path: "policy",
      title: "Policy and secrets",
      icon: FileCog,
      view: lazy(() => import("@/pages/policy/PolicyPage")),
    },
    {
      path: "administrators",
      title: "Administrators",
      icon: Users,
      view: lazy(() => import("@/pages/administrators/AdministratorsPage")),
    },
    {
      path: "audit",
      title: "Audit log",
      icon: ScrollText,
      view: lazy(() => import("@/pages/audit/AuditPage")),
    },
  ],
};

export const findPage = (path: string) =>
  Object.values(GROUPS)
    .flat()
    .find((page) => page.path === path);
